/** Scrolls the menu to the current page. */
const current = document.querySelector("nav [aria-current]");
if (current instanceof HTMLElement) current.closest("nav")?.scrollTo(0, current.offsetTop - innerHeight / 3);
