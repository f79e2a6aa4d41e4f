/** Leads from a former page or anchor to its place today. */
function redirect() {
  const [ofAnchor] = document.getElementsByName(`moved${location.hash}`);
  const [ofPage] = document.getElementsByName("moved#");
  const target = (ofAnchor ?? ofPage)?.getAttribute("content");
  if (target) location.replace(target);
}

redirect();
addEventListener("hashchange", redirect);
