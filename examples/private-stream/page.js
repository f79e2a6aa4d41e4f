import { publish } from "keystone-rtc";

const player = document.querySelector("keystone-player");
const button = document.querySelector("button");
const status = document.querySelector("output");
if (!player || !button || !status) throw new Error("index.html lacks an element");

/** @type {(action: "publish" | "play") => Promise<string>} */
const fetchToken = async (action) => {
  const response = await fetch(`/token/${action}`, { method: "POST" });
  if (!response.ok) throw new Error(`no ${action} token: status ${response.status}`);
  return response.text();
};

player.token = () => fetchToken("play");

button.onclick = async () => {
  button.disabled = true;
  try {
    const camera = await navigator.mediaDevices.getUserMedia({ audio: true, video: true });
    publish(camera, button.value, {
      token: () => fetchToken("publish"),
      onState: (now) => {
        status.value = now.state === "failed" ? String(now.problem) : now.state;
      },
    });
  } catch (error) {
    status.value = String(error);
    button.disabled = false;
  }
};
