import type { ComponentType, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { common } from "../text/common";
import { loadTexts } from "../text/language";
import { Refusal } from "./notice";
import { Waiting } from "./waiting";

/** A lazily loaded component, with its texts. If loading fails it offers a reload, because an update changes the script's file name. */
export function lazy<P extends object>(
  load: () => Promise<ComponentType<P>>,
  placeholder: JSX.Element | null = <Waiting />,
): ComponentType<P> {
  let ready: ComponentType<P> | undefined;
  return function Lazy(props: P): JSX.Element | null {
    const [, set] = useState(0);
    const [problem, setProblem] = useState<unknown>();
    useEffect(() => {
      if (ready) return;
      load()
        .then(async (loaded) => {
          await loadTexts();
          ready = loaded;
          set((turn) => turn + 1);
        })
        .catch(() => setProblem(new Error(common.frame.notLoaded)));
    }, []);
    if (problem !== undefined) return <Refusal problem={problem} again={() => location.reload()} />;
    const Page = ready;
    return Page ? <Page {...props} /> : placeholder;
  };
}
