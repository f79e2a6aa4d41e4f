/** An on-demand source, a programme and a slate. Another stream of the same cluster, pulled by RTMP, stands in for the camera. Needs ffmpeg. */
import { spawn } from "node:child_process";
import { createStream, newKey, open, plays, register, signIn } from "./browser.mjs";
import { violations } from "./pictures.mjs";
import { account } from "./site.mjs";

const INPUT = "-v error -nostdin -re -f lavfi -i testsrc2=s=320x180:r=25 -f lavfi -i sine -t 300";
const OUTPUT = "-c:v libx264 -preset ultrafast -tune zerolatency -g 25 -pix_fmt yuv420p -c:a aac -f flv";
const PHONE = { width: 390, height: 844 };
/** Three seconds, which is more than a player has buffered. */
const SLATE_FRAMES = 75;

export async function source(run) {
  const encoders = [];
  try {
    await scenario(run, encoders);
  } finally {
    for (const encoder of encoders) encoder.kill();
  }
}

async function scenario(run, encoders) {
  const { browser, base, admin, said, step, edges } = run;
  const server = `rtmp://127.0.0.1:${edges()[0].rtmp}`;
  step("publish the camera, with a slate");
  const owner = await open(browser, said);
  await register(owner, base);
  const camera = await createStream(owner, "Camera");
  const key = await newKey(owner);
  await owner.getByRole("link", { name: "Settings", exact: true }).click();
  await owner.getByLabel("Show a slate during dropouts").check();
  await owner.getByRole("button", { name: "Save" }).click();
  await owner.getByText("Saved").waitFor();
  const ffmpeg = spawn("ffmpeg", [...`${INPUT} ${OUTPUT}`.split(" "), `${server}/live/${key}`], { stdio: "ignore" });
  ffmpeg.on("error", (cause) => said.push(String(cause)));
  encoders.push(ffmpeg);
  await owner.locator(".lamp.live").waitFor();

  step("an owner who is no administrator is offered no source");
  await owner.goto(`${base}/streams`);
  const id = await createStream(owner, "Front door");
  await owner.getByRole("link", { name: "Settings", exact: true }).click();
  await owner.getByRole("heading", { name: "Stream keys" }).waitFor();
  if ((await owner.getByTestId("source").count()) > 0) throw new Error("the owner is offered a source");
  await inspect(run, owner, "source-restricted");

  step("an administrator sets an on-demand source");
  const operator = await open(browser, said);
  await signIn(operator, base, admin.email, admin.password);
  await operator.getByRole("link", { name: "Admin" }).waitFor();
  await operator.goto(`${base}/streams/${id}/settings`);
  await setSource(operator, `${server}/live/${camera}`);
  const card = operator.getByTestId("source");
  await card.getByText("It starts when someone watches.").waitFor();
  await card.getByText(server, { exact: true }).waitFor();
  await inspect(run, operator, "source-settings");

  step("the stream's pages do not start it");
  const requests = [];
  owner.on("request", (request) => /\/whep\/|\.m3u8/.test(request.url()) && requests.push(request.url()));
  await owner.goto(`${base}/streams/${id}`);
  await owner.getByText("It starts when someone watches.").waitFor();

  step("a viewer starts it");
  const viewer = await open(browser, said);
  await watchStart(run, viewer, id);
  await card.getByText(/Assigned to/).waitFor();
  await card.getByText("Connected", { exact: true }).waitFor();
  await owner.getByRole("button", { name: "Show preview" }).waitFor();
  if (requests.length > 0) throw new Error(`the stream's page asked for ${requests[0]}`);
  await inspect(run, owner, "source-live");

  step("removing it ends the broadcast");
  await card.getByRole("button", { name: "Disconnect camera" }).click();
  await operator.getByRole("dialog").getByRole("button", { name: "Disconnect camera" }).click();
  await card.getByRole("button", { name: "Add source" }).waitFor();
  await viewer.getByText("The stream has ended").waitFor();

  step("the slate plays while the encoder is away");
  await viewer.goto(`${base}/watch/${camera}`);
  await plays(viewer);
  // A clean stop would end the broadcast.
  ffmpeg.kill("SIGKILL");
  await viewer.locator(".lamp.warn").waitFor();
  await plays(viewer, SLATE_FRAMES);
  await viewer.locator('.stage[data-flowing="true"][data-frozen="false"]').waitFor();
  await run.shot(viewer, "slate");
  await Promise.all([viewer.close(), owner.close()]);
  await programme(run, operator, server, encoders);
}

async function programme(run, operator, server, encoders) {
  const { base, step } = run;
  step("a restream of a camera without audio has warnings");
  const api = await account(base);
  const { stream, stream_key } = await api("POST", "streams", {
    title: "Board meeting",
    visibility: "public",
    record: true,
  });
  const path = `streams/${stream.id}`;
  const platform = await api("POST", "streams", { title: "Platform" });
  await api("POST", `${path}/outputs`, { name: "Platform", url: `${server}/live`, stream_key: platform.stream_key });
  const ffmpeg = spawn("ffmpeg", `${INPUT} ${OUTPUT} -an -g 250 ${server}/live/${stream_key}`.split(" "), {
    stdio: "ignore",
  });
  encoders.push(ffmpeg);
  await operator.goto(`${base}/${path}/settings`);
  await operator.getByText("so the platform gets silence").waitFor();
  await operator.getByText("such as YouTube may buffer").waitFor();
  await inspect(run, operator, "output-warnings");

  step("a private recording needs consent");
  const recording = `${path}/recordings/${(await api("GET", `${path}/recordings`)).items[0].id}`;
  await api("POST", `${recording}:stop`, {});
  ffmpeg.kill();
  await api("PATCH", path, { record: false });
  await api("PATCH", recording, { private: true });
  await operator.getByRole("button", { name: "Add source" }).click();
  const dialog = operator.getByRole("dialog");
  const card = operator.getByTestId("source");
  await dialog.getByRole("radio", { name: "Recordings" }).check({ force: true });
  await dialog.getByRole("checkbox", { name: /Board meeting.*Private/ }).check();
  await dialog.getByLabel("Loop").check();
  await dialog.locator("[name=allow_private]:invalid").waitFor();
  await inspect(run, operator, "source-consent");
  await dialog.getByLabel("Play the restricted recordings too").check();
  await dialog.getByRole("button", { name: "Save" }).click();
  await card.getByText("1 restricted recording").waitFor();
  await inspect(run, operator, "source-private");

  step("making it private again withdraws the consent");
  for (const isPrivate of [false, true]) await api("PATCH", recording, { private: isPrivate });
  await card.getByText("“Board meeting” was removed").waitFor();
  await inspect(run, operator, "source-skipped");
}

async function setSource(page, address) {
  await page.getByRole("button", { name: "Add source" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel(/^Address/).fill(address);
  await dialog.getByLabel("When to run").selectOption("On demand");
  await dialog.getByRole("button", { name: "Save" }).click();
}

/** The request to play is delayed until the notice has been seen, because the source may start faster than the page renders. */
async function watchStart(run, viewer, id) {
  const noticed = Promise.withResolvers();
  await viewer.route(`**/whep/${id}*`, (route) => noticed.promise.then(() => route.continue()), { times: 1 });
  await viewer.goto(`${run.base}/watch/${id}`);
  await viewer.getByText("Starting the stream…").waitFor();
  await inspect(run, viewer, "source-starting");
  noticed.resolve();
  await viewer.locator('.stage[data-flowing="true"]').waitFor();
  await plays(viewer);
}

/** Takes screenshots at desktop and phone width in both themes, and fails on accessibility violations or horizontal overflow. */
export async function inspect({ folder }, page, name) {
  const found = [];
  const desktop = page.viewportSize();
  for (const size of desktop.width === PHONE.width ? [PHONE] : [PHONE, desktop]) {
    await page.setViewportSize(size);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
      const fullPage = (await page.getByRole("dialog").count()) === 0;
      await page.screenshot({ path: `${folder}/${name}-${size.width}-${colorScheme}.png`, fullPage });
      // Colours differ by scheme and targets by size, so two of the four cover both.
      if ((size === PHONE) === (colorScheme === "dark")) found.push(...(await violations(page)));
    }
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth))
      throw new Error(`${name} is wider than ${size.width} px`);
  }
  if (found.length > 0) throw new Error(`${name}: ${found.join("; ")}`);
}
