import { useEffect, useState } from "preact/hooks";

/** Subscribes a component to an external store. */
export function useStore<T>(subscribe: (listener: () => void) => () => void, get: () => T): T {
  const [value, set] = useState(get);
  useEffect(() => {
    const read = () => set(() => get());
    // The value may have changed before the subscription.
    read();
    return subscribe(read);
  }, []);
  return value;
}
