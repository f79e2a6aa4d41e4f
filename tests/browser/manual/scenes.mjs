/** Drawn scenes in place of footage. They are flat, so the pictures stay small. Each is SVG for 160 × 90 units. */

/** @type {(x: number, y: number, width: number, height: number, fill: string, radius?: number) => string} */
const box = (x, y, width, height, fill, radius = 0) =>
  `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${fill}" rx="${radius}"/>`;
/** @type {(x: number, y: number, radius: number, fill: string) => string} */
const disc = (x, y, radius, fill) => `<circle cx="${x}" cy="${y}" r="${radius}" fill="${fill}"/>`;
/** @type {(places: number[], draw: (place: number, index: number) => string) => string} */
const each = (places, draw) => places.map(draw).join("");
/** @type {(wall: string, floor: string) => string} */
const ground = (wall, floor) => box(0, 0, 160, 90, wall) + box(0, 62, 160, 28, floor);
/** @type {(x: number) => string} */
const tree = (x) => box(x - 1, 44, 3, 20, "#6b5340") + disc(x, 36, 12, "#4f7d55");
/** @type {(x: number, index: number) => string} */
function car(x, index) {
  const paint = ["#3d6ea5", "#e8e8e4", "#d19a3a"][index];
  const wheels = each([8, 28], (offset) => disc(x + offset, 76, 4, "#22272b"));
  return box(x + 6, 57, 23, 14, paint, 5) + box(x + 9, 59, 17, 6, "#27384a", 2) + box(x, 65, 36, 11, paint, 3) + wheels;
}
/** @type {(x: number) => string} */
const shelf = (x) =>
  box(x, 12, 40, 56, "#39434d") +
  each(
    [16, 33, 50],
    (y) => box(x + 3, y, 15, 13, "#c99b62") + box(x + 21, y + 4, 16, 9, "#b5854d") + box(x, y + 13, 40, 2, "#4a7fb5"),
  );

const OUTSIDE = ground("#bcd6e6", "#6d757c");
export const CAMERAS = {
  "Car park": OUTSIDE + each([18, 62, 140], tree) + each([12, 62, 112], car),
  "Front door":
    ground("#d9cdb9", "#8d9092") +
    box(60, 16, 40, 46, "#33414c") +
    each([62, 81], (x) => box(x, 18, 17, 44, "#8fb4c7")) +
    each([28, 132], tree),
  Gate:
    OUTSIDE +
    tree(142) +
    box(10, 32, 30, 36, "#e4e1d8") +
    box(15, 38, 20, 12, "#567488") +
    box(48, 52, 5, 20, "#33414c") +
    box(48, 52, 84, 3, "#e8c547"),
  "Loading dock":
    ground("#aab3ba", "#5f666c") +
    each(
      [12, 62, 112],
      (x) => box(x, 18, 36, 44, "#2f4f70") + each([20, 28, 36, 44], (y) => box(x + 2, y, 32, 7, "#4a76a3")),
    ),
  Reception:
    ground("#e6e2da", "#a98d6b") +
    each([16, 50, 84], (x) => box(x, 12, 28, 26, "#a9cbe0")) +
    box(30, 50, 72, 24, "#0c6f66", 2) +
    tree(138),
  Warehouse: ground("#7d8891", "#a3a7a8") + each([10, 60, 110], shelf),
};
export const PRESENTER =
  box(0, 0, 160, 90, "#d9cdb9") +
  box(14, 12, 30, 36, "#a9cbe0") +
  box(52, 60, 56, 50, "#3d6ea5", 20) +
  disc(80, 36, 19, "#4a3728") +
  disc(80, 42, 16, "#dcae8a");
export const SLIDE = `${box(0, 0, 160, 90, "#0b3f55")}
<g font-family="sans-serif" fill="white"><text x="14" y="22" font-size="9" font-weight="bold">The quarter in review</text>
<text x="14" y="31" font-size="4">Orders delivered on time</text></g>
${each([14, 19, 26, 34], (height, index) => box(14 + 22 * index, 72 - height, 16, height, "#3ad1be", 1))}`;

/** @type {(scene: string) => string} */
export const asPage = (scene) => `<body style="margin: 0; overflow: hidden"><svg viewBox="0 0 160 90">${scene}</svg>`;
