/** The entry of `/player.js` and of `keystone-rtc/player`. */
import { KeystonePlayer } from "./element";

// Server-side rendering has no registry, and a page may load the script from two installations.
if (globalThis.customElements && !customElements.get("keystone-player"))
  customElements.define("keystone-player", KeystonePlayer);
