import type { JSX } from "preact";
import { help } from "../text/help";

/** A link to the installation's manual. It opens another tab, because this one may be on air. */
export function Help({ href }: { href: `/docs/${string}` }): JSX.Element {
  return (
    <a href={href} hreflang="en" target="_blank" rel="noopener">
      {help.manual}
    </a>
  );
}
