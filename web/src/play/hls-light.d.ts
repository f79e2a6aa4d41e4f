/** The light build of hls.js has the same types as the full build. */
declare module "hls.js/light" {
  import Hls from "hls.js";

  export * from "hls.js";
  export default Hls;
}
