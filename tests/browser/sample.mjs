/** Chooses the scenarios of a default run. */
import { hash } from "node:crypto";

const DRAWS = 3;
/** For all scenarios of the run, by their usual times. The rest of seven minutes is for starting and stopping the shared cluster. */
const BUDGET_SECONDS = 400;

/** @type {(text: string) => number} */
export function parseSeed(text) {
  if (/^\d+$/.test(text) && Number(text) < 2 ** 32) return Number(text);
  throw new Error(`KEYSTONE_SEED must be a decimal number below 2^32, but is "${text}"`);
}

/**
 * Draws in the seed's order, and passes over a scenario that would leave no time for the remaining draws.
 * @param {import("./catalog.mjs").Scenario[]} scenarios
 * @param {number} seed
 * @returns {string[]} the names
 */
export function draw(scenarios, seed) {
  const fixed = scenarios.filter(({ tag }) => tag === "@fixed");
  const rank = ({ name }) => hash("sha256", `${seed} ${name}`);
  const candidates = scenarios.filter(({ tag }) => tag === "@drawn").sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
  const drawn = [];
  for (const candidate of candidates) {
    if (drawn.length === DRAWS) break;
    const others = candidates.filter((other) => other !== candidate && !drawn.includes(other));
    const shortest = others.sort((a, b) => a.seconds - b.seconds).slice(0, DRAWS - drawn.length - 1);
    if (totalSeconds([...fixed, ...drawn, candidate, ...shortest]) <= BUDGET_SECONDS) drawn.push(candidate);
  }
  if (drawn.length < DRAWS) throw new Error(`the fixed scenarios leave no time for ${DRAWS} more`);
  return drawn.map(({ name }) => name);
}

function totalSeconds(scenarios) {
  return scenarios.reduce((sum, { seconds }) => sum + seconds, 0);
}
