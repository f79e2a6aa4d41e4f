/** Sets up states that take days to arise. Needs psql. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** @type {(data: string, statement: string) => void} Runs it in the database of the cluster with that data directory. */
export function sql(data, statement) {
  const url = /postgres(ql)?:\/\/[^\s'"]+/.exec(readFileSync(`${data}/doctor.env`, "utf8"))[0];
  execFileSync("psql", [url, "-qc", statement]);
}
