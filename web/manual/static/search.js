/** Lists the sections that have every word of the query, those with the words in their heading first. */

/** @typedef {{ href: string, page: string, title: string, text: string }} Entry */

const RESULTS_MAX = 50;
const EXCERPT_LENGTH = 200;

const query = new URLSearchParams(location.search).get("q") ?? "";
const words = query.toLowerCase().match(/\S+/g) ?? [];

/** @type {(text: string) => number} */
const countWords = (text) => words.filter((word) => text.toLowerCase().includes(word)).length;

/** @type {(entry: Entry) => HTMLElement} */
const listItem = ({ href, page, title, text }) => {
  const link = document.createElement("a");
  link.href = href;
  link.textContent = title === page ? page : `${page}: ${title}`;
  const match = text.toLowerCase().indexOf(words[0] ?? "");
  const start = text.lastIndexOf(" ", match - EXCERPT_LENGTH / 4) + 1;
  const excerpt = document.createElement("p");
  excerpt.textContent = `${text.slice(start, start + EXCERPT_LENGTH)}…`;
  const item = document.createElement("li");
  item.append(link, excerpt);
  return item;
};

/** Returns the status to show. */
async function search() {
  if (words.length === 0) return "Enter a word, a setting or an error code.";
  const response = await fetch("search.json");
  if (!response.ok) throw new Error(`status ${response.status}`);
  /** @type {Entry[]} */
  const index = await response.json();
  const found = index.filter(({ title, text }) => countWords(`${title} ${text}`) === words.length);
  found.sort((a, b) => countWords(b.title) - countWords(a.title));
  document.querySelector("main ol")?.append(...found.slice(0, RESULTS_MAX).map(listItem));
  if (found.length > RESULTS_MAX) return `The first ${RESULTS_MAX} of ${found.length} sections with "${query}"`;
  return `Sections with "${query}": ${found.length}`;
}

document.querySelector("input")?.setAttribute("value", query);
const outcome = await search().catch((error) => `The search failed: ${error.message}`);
document.querySelector("[role=status]")?.append(outcome);
