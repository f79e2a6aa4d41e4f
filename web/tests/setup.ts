import { configure } from "@testing-library/preact";
import { beforeAll } from "vitest";
import { loadTexts } from "../src/text/language";

beforeAll(loadTexts);

// A loaded machine is slow; what never appears still fails.
configure({ asyncUtilTimeout: 15_000 });

// Without this, a request that no test answers would reach whatever listens on this machine's port 3000.
globalThis.fetch = () => Promise.reject(new TypeError("tests have no network"));
