export const help = { manual: "Manual" };
