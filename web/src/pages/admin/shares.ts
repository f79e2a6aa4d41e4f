/** The actual and target distribution of streams over nodes. Pure, for testing. */
import type { Node } from "../../api/schema";
import { admin } from "../../text/admin";

export interface Share {
  id: string;
  /** The target share, 0 to 1: by weight, among the nodes that accept streams. */
  due: number;
  /** The actual share of the live streams, 0 to 1. */
  has: number;
  streams: number;
}

export const takes = (node: Node): boolean =>
  (node.state === "up" || node.state === "suspect") && !node.draining && !node.cordoned;

export function shares(nodes: readonly Node[]): Share[] {
  const weight = (node: Node): number => (takes(node) ? (node.weight ?? 1) : 0);
  const weights = nodes.reduce((sum, node) => sum + weight(node), 0);
  const streams = nodes.reduce((sum, node) => sum + node.streams, 0);
  return nodes.map((node) => ({
    id: node.id,
    due: weights === 0 ? 0 : weight(node) / weights,
    has: streams === 0 ? 0 : node.streams / streams,
    streams: node.streams,
  }));
}

export type Tone = "good" | "warn" | "bad" | "plain";

/** The label and tone for a node's state. */
export function standing(node: Pick<Node, "state" | "draining" | "cordoned">): { word: string; tone: Tone } {
  const { states } = admin;
  if (node.state === "down") return { word: states.down, tone: "bad" };
  if (node.draining) return { word: states.draining, tone: "warn" };
  if (node.cordoned) return { word: states.cordoned, tone: "warn" };
  if (node.state === "suspect") return { word: states.suspect, tone: "warn" };
  if (node.state === "joining") return { word: states.joining, tone: "plain" };
  return { word: states.up, tone: "good" };
}

/** A drain's progress, 0 to 1, from the remaining and the peak number of sessions. */
export function drained(left: number, most: number): number {
  return most <= 0 ? 1 : Math.max(0, Math.min(1, 1 - left / most));
}

export function sum(amounts: Record<string, number>): number {
  return Object.values(amounts).reduce((total, amount) => total + amount, 0);
}
