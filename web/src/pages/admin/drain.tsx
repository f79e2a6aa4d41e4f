/** The confirmation before a node or an edge is drained. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { admin } from "../../text/admin";
import { Confirm } from "../../ui/dialog";
import { period } from "../../ui/time";

const DEADLINES_S = [10, 60, 900, 3_600, 43_200];

interface Props {
  id: string;
  /** What the drain will do. */
  explanation: string;
  drain: (deadlineSeconds: number) => Promise<void>;
  onClose: () => void;
}

export function ConfirmDrain({ id, explanation, drain, onClose }: Props): JSX.Element {
  const text = admin.node;
  const [deadline, setDeadline] = useState(900);
  return (
    <Confirm title={text.drainAsk(id)} verb={text.drain} act={() => drain(deadline)} onClose={onClose}>
      <p>{explanation}</p>
      <label>
        {text.disconnectAfter}
        <select value={String(deadline)} onChange={({ currentTarget }) => setDeadline(Number(currentTarget.value))}>
          {DEADLINES_S.map((seconds) => (
            <option key={seconds} value={String(seconds)}>
              {period(seconds)}
            </option>
          ))}
        </select>
      </label>
    </Confirm>
  );
}
