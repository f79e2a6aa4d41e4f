export const expiry = {
  paused: "Expiry is paused: no recording expires, and no grace period ends.",
  reasons: {
    restored: "A backup was restored. It may lack a later “Keep” or a longer retention.",
    time_jump:
      "The time has jumped, as after a long outage or with a wrong clock. Expiry resumes by itself after the grace period.",
    clock: "The database's clock differs from the servers'. Expiry resumes once they agree.",
  },
  askAdmin: "An administrator can resume it.",
  resume: "Resume expiry",
  resumeAsk: "Resume expiry for all streams?",
  resumeMeans:
    "Recordings beyond their stream's retention expire, and are erased after the grace period. Check the retention and the “Keep” marks first.",
};
