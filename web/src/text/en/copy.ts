export const copy = {
  copy: "Copy",
  what: (label: string) => `Copy ${label}`,
  copied: "Copied",
  failed: "Select and copy",
  show: "Show",
  showWhat: (label: string) => `Show ${label}`,
  hide: "Hide",
  hideWhat: (label: string) => `Hide ${label}`,
};
