import type { audit as english } from "../en/audit";

export const audit: typeof english = {
  loading: "Audit-Log wird geladen …",
  heads: { when: "Zeit", what: "Aktion", to: "Ziel", from: "IP-Adresse" },
  cluster: "Der Cluster",
  deletedUser: "Ein gelöschter Benutzer",
  actions: {
    "node.cordon": (who, what) => `${who} hat den Node ${what} gesperrt`,
    "edge.drain": (who, what) => `${who} leert den Edge ${what}`,
    "edge.adopt_store": (who, what) => `${who} hat den Aufzeichnungsspeicher des Edges ${what} übernommen`,
    "node.drain": (who, what) => `${who} leert den Node ${what}`,
    "node.undrain": (who, what) => `${who} hat den Node ${what} wieder freigegeben`,
    "node.enrol": (who, what) => `${who} hat den Node ${what} hinzugefügt`,
    "node.remove": (who, what) => `${who} hat den Node ${what} entfernt`,
    "node.rotate_secret": (who, what) => `${who} hat ein neues Secret für den Node ${what} erstellt`,
    "node.update": (who, what) => `${who} hat die Einstellungen des Nodes ${what} geändert`,
    "webhook.create": (who, _, { host }) => `${who} hat einen Webhook an ${host} erstellt`,
    "webhook.update": (who, _, { host }) => `${who} hat den Webhook an ${host} geändert`,
    "webhook.rotate_secret": (who) => `${who} hat ein neues Secret für einen Webhook erstellt`,
    "webhook.replay": (who) => `${who} hat Ereignisse erneut an einen Webhook gesendet`,
    "webhook.delete": (who) => `${who} hat einen Webhook gelöscht`,
    "secret.rotate": (who) => `${who} hat das Secret des Clusters erneuert`,
    "session.kick": (who, _, { role, stream }) =>
      `${who} hat einen ${role === "publish" ? "Streamer" : "Zuschauer"} von „${stream}“ getrennt`,
    "stream.create": (who, what) => `${who} hat „${what}“ erstellt`,
    "recording.delete": (who, what) => `${who} hat eine Aufzeichnung von „${what}“ gelöscht`,
    "stream.create_output": (who, what) => `${who} hat „${what}“ eine Plattform hinzugefügt`,
    "stream.delete_output": (who, what) => `${who} hat eine Plattform von „${what}“ entfernt`,
    "recording.publish": (who, what) => `${who} hat eine Aufzeichnung von „${what}“ veröffentlicht`,
    "recording.unpublish": (who, what) => `${who} hat eine Aufzeichnung von „${what}“ auf privat gestellt`,
    "stream.exceed_quota": (who, what) => `${who} hat „${what}“ beendet: Limit überschritten`,
    "stream.set_source": (who, what) => `${who} hat die Quelle von „${what}“ festgelegt`,
    "stream.delete_source": (who, what) => `${who} hat die Quelle von „${what}“ entfernt`,
    "stream.update_output": (who, what) => `${who} hat eine Plattform von „${what}“ geändert`,
    "user.set_quota": (who, what) => `${who} hat die Limits von ${what} geändert`,
    "user.unlink": (who, what) => `${who} hat ${what} vom Firmenkonto getrennt`,
    "user.enable_totp": (who) => `${who} hat die Zwei-Faktor-Anmeldung eingeschaltet`,
    "user.disable_totp": (who) => `${who} hat die Zwei-Faktor-Anmeldung ausgeschaltet`,
    "user.link": (who) => `${who} hat sich zum ersten Mal mit dem Firmenkonto angemeldet`,
    "stream.rehearse": (who, what) => `${who} hat eine Probe von „${what}“ begonnen`,
    "stream.go_live": (who, what) => `${who} hat „${what}“ für das Publikum geöffnet`,
    "stream.add_manager": (who, what) => `${who} hat einen Manager zu „${what}“ hinzugefügt`,
    "stream.remove_manager": (who, what) => `${who} hat einen Manager von „${what}“ entfernt`,
    "stream.transfer": (who, what) => `${who} hat „${what}“ an einen neuen Besitzer übergeben`,
    "stream.publish_replay": (who, what) => `${who} hat die Wiederholung von „${what}“ veröffentlicht`,
    "stream.withdraw_replay": (who, what) => `${who} hat die Wiederholung von „${what}“ zurückgezogen`,
    "stream.revoke_viewer": (who, what) => `${who} hat einem Zuschauer den Zugriff auf „${what}“ entzogen`,
    "stream.unblock_viewer": (who, what) => `${who} hat einem Zuschauer den Zugriff auf „${what}“ zurückgegeben`,
    "stream.end": (who, what) => `${who} hat die Übertragung von „${what}“ beendet`,
    "stream.delete": (who, what) => `${who} hat „${what}“ gelöscht`,
    "stream.update": (who, what, { title, visibility }) =>
      visibility
        ? `${who} hat „${what}“ auf ${visibility === "public" ? "öffentlich" : "privat"} gestellt`
        : title
          ? `${who} hat einen Stream in „${title}“ umbenannt`
          : `${who} hat „${what}“ geändert`,
    "stream.create_key": (who, what) => `${who} hat einen Stream-Schlüssel für „${what}“ erstellt`,
    "stream.revoke_key": (who, what) => `${who} hat einen Stream-Schlüssel von „${what}“ widerrufen`,
    "stream.set_srt_passphrase": (who, what) => `${who} hat die SRT-Passphrase von „${what}“ festgelegt`,
    "stream.remove_srt_passphrase": (who, what) => `${who} hat die SRT-Passphrase von „${what}“ entfernt`,
    "stream.rotate_key": (who, what) => `${who} hat den Stream-Schlüssel von „${what}“ ersetzt`,
    "link.create": (who, what) => `${who} hat einen Freigabelink für „${what}“ erstellt`,
    "token.issue": (who, what) => `${who} hat ein Token für „${what}“ erstellt`,
    "token.revoke": (who, what, { link }) =>
      `${who} hat ${link ? "einen Freigabelink" : "ein Token"} für „${what}“ widerrufen`,
    "user.register": (who) => `${who} hat ein Konto erstellt`,
    "user.create": (who, what) => `${who} hat ${what} eingeladen`,
    "user.delete": (who) => `${who} hat das eigene Konto gelöscht`,
    "user.login": (who) => `${who} hat sich angemeldet`,
    "user.logout": (who) => `${who} hat sich abgemeldet`,
    "user.logout_others": (who) => `${who} hat sich auf allen anderen Geräten abgemeldet`,
    "user.logout_everywhere": (who) => `${who} hat sich überall abgemeldet`,
    "user.refresh_reused": (who) => `${who} wurde abgemeldet: Eine Anmeldung wurde zweimal benutzt`,
    "user.change_password": (who) => `${who} hat das Passwort geändert`,
    "user.change_profile": (who) => `${who} hat das Profil geändert`,
    "user.change_handle": (who) => `${who} hat die Adresse der eigenen Seite geändert`,
    "user.create_api_key": (who, _, { name }) => `${who} hat den API-Schlüssel „${name}“ erstellt`,
    "user.revoke_api_key": (who) => `${who} hat einen API-Schlüssel widerrufen`,
    "user.reset_code": (who, what) => `${who} hat einen Link zum Zurücksetzen des Passworts für ${what} erstellt`,
    "user.reset_password": (who) => `${who} hat das Passwort mit einem Link zurückgesetzt`,
    "user.make_admin": (who, what) => `${who} hat ${what} zum Administrator gemacht`,
    "user.update": (who, what, { role, disabled }) => {
      if (typeof disabled === "boolean") return `${who} hat ${what} ${disabled ? "deaktiviert" : "aktiviert"}`;
      if (!role) return `${who} hat das Konto von ${what} geändert`;
      return role === "admin"
        ? `${who} hat ${what} zum Administrator gemacht`
        : `${who} hat ${what} die Administratorrolle entzogen`;
    },
  },
  example: "Name, Stream, Node oder IP-Adresse",
  none: "Keine Einträge",
  noneYet: "Hier stehen Änderungen an Streams, Schlüsseln, Tokens, Nodes und Konten.",
};
