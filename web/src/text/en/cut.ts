export const cut = {
  real: (from: string, to: string) => `Viewers get ${from} to ${to}.`,
  why: "This video can't be cut exactly where you chose, or was not recorded there. Nothing outside your choice is shown.",
  empty: "Viewers would get nothing of this part: it was not recorded, or has no keyframe. Choose a longer one.",
};
