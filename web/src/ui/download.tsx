/** A download link that reports a refusal. A browser shows only that the download failed. */
import type { ComponentChildren, JSX } from "preact";
import { networkProblem, problemOf } from "../../rtc/src/problem";
import { Refusal } from "./notice";
import { useWork } from "./work";

/** Throws the server's reason for refusing `url`, which a response to HEAD lacks. */
async function check(url: string): Promise<void> {
  const request = (method: string): Promise<Response> =>
    fetch(url, { method }).catch(() => Promise.reject(networkProblem()));
  if ((await request("HEAD")).ok) return;
  const response = await request("GET");
  if (!response.ok) throw await problemOf(response);
  await response.body?.cancel();
}

interface Props {
  href: string;
  class: string;
  children: ComponentChildren;
}

export function Download({ href, children, ...rest }: Props): JSX.Element {
  const { problem, run } = useWork();
  return (
    <>
      <a {...rest} href={href} download onClick={() => void run(() => check(href))}>
        {children}
      </a>
      <Refusal problem={problem} />
    </>
  );
}
