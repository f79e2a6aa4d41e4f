import { fireEvent, render, screen, waitFor } from "@testing-library/preact";
import { expect, test, vi } from "vitest";
import { ImportCameras } from "../src/pages/cameras/import";

const importCameras = vi.hoisted(() => vi.fn());
vi.mock("../src/api/sources", async (original) => ({ ...(await original<object>()), importCameras }));

test("a second import renames cameras only when asked to", async () => {
  const row = { line: 2, title: "Küche", previous_title: "KÃ¼che", outcome: "exists" };
  importCameras.mockResolvedValue({ rows: [row], ignored_columns: [] });
  render(<ImportCameras onClose={vi.fn()} />);
  fireEvent.change(screen.getByLabelText(/file/i), { target: { files: [new File(["name,url"], "cameras.csv")] } });
  await screen.findByText("Already added as “KÃ¼che”");
  const button = await screen.findByRole<HTMLButtonElement>("button", { name: "Import cameras" });
  expect(button.disabled).toBe(true);
  fireEvent.click(screen.getByLabelText("Rename 1 camera as in the file"));
  fireEvent.click(button);
  await waitFor(() =>
    expect(importCameras).toHaveBeenLastCalledWith(expect.anything(), { dry_run: false, rename: true }),
  );
});
