export const watchShare = {
  link: "Link",
  embedCode: "Embed code",
};
