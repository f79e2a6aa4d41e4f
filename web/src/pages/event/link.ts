import { behind } from "../../play/given";

/** A stream's watch page with a query, and with the credential that this page was opened with. */
export const watchWith = (stream: string, query: Record<string, string>): string =>
  `/watch/${stream}?${new URLSearchParams(query)}${behind().replace("?", "&")}`;
