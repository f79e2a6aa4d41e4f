/** The admin pages share one chunk, because they are usually visited together. */
export { Admin } from "./admin";
export { Enrol } from "./enrol";
export { NodePage } from "./node";
export { Placement } from "./placement";
