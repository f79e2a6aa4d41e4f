/** One test for each scenario. */
import { SCENARIOS } from "./catalog.mjs";
import { test, testOnSharedCluster } from "./fixtures.mjs";

const UNMEASURED_SECONDS = 240;

/** A busy machine can be several times slower, and a failing wait should report itself before the test's time is up. */
const timeoutMs = (usualSeconds = UNMEASURED_SECONDS) => 1000 * (180 + 4 * usualSeconds);

/** A scenario may return measurements, which are reported and not judged. */
function annotate(figures, testInfo) {
  for (const [type, value] of Object.entries(figures ?? {})) testInfo.annotations.push({ type, description: JSON.stringify(value) });
}

for (const { name, tag, seconds, shared, own } of SCENARIOS) {
  test.describe(() => {
    test.describe.configure({ timeout: timeoutMs(seconds) });
    if (shared) {
      testOnSharedCluster(name, { tag }, async ({ cluster, tools }, testInfo) => annotate(await shared({ ...cluster, ...tools }), testInfo));
    } else {
      test(name, { tag }, async ({ tools }, testInfo) => annotate(await own(tools), testInfo));
    }
  });
}
