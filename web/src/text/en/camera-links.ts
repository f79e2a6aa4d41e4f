export const cameraLinks = {
  title: "Cameras",
  connected: (count: number, all: number) => `${count} of ${all} connected`,
  failing: (count: number) => `${count} failing`,
  yours: "Your cameras",
};
