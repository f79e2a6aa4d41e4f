import { useEffect, useRef } from "preact/hooks";
import { forgetToken } from "./given";
import type { Playing } from "./use-player";

/**
 * Exchanges the link once more when the edge refuses its token. That renews an expired token, or tells the viewer that the link is invalid.
 * `forget` drops the cached token, and returns whether there is a link to exchange. Returns the action for "Try again".
 */
export function useLinkCheck(
  { state, flowing }: Playing,
  restart: () => void,
  forget: () => boolean = forgetToken,
): () => void {
  const checked = useRef(false);
  if (flowing) checked.current = false;
  const refused = state.state === "refused" && state.problem.status === 401;
  useEffect(() => {
    if (!refused || checked.current) return;
    checked.current = true;
    if (forget()) restart();
  }, [refused]);
  return () => {
    forget();
    restart();
  };
}
