import { publish } from "keystone-rtc";

const player = document.querySelector("keystone-player");
const button = document.querySelector("button");
const status = document.querySelector("output");
if (!player || !button || !status) throw new Error("index.html lacks an element");

/** @type {() => Promise<string>} */
const publishToken = async () => {
  const response = await fetch("/token/publish", { method: "POST" });
  if (!response.ok) throw new Error(`no publish token: status ${response.status}`);
  return response.text();
};

player.token = async () => {
  const response = await fetch("/token/play", { method: "POST" });
  // `null` ends playback with an error; an exception is retried.
  if (response.status === 401 || response.status === 403) return null;
  if (!response.ok) throw new Error(`no play token: status ${response.status}`);
  return response.text();
};

button.onclick = async () => {
  button.disabled = true;
  try {
    const camera = await navigator.mediaDevices.getUserMedia({ audio: true, video: true });
    publish(camera, button.value, {
      token: publishToken,
      onState: (now) => {
        status.value = now.state === "failed" ? String(now.problem) : now.state;
      },
    });
  } catch (error) {
    status.value = String(error);
    button.disabled = false;
  }
};
