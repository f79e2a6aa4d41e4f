/** More about an entry of the audit log. */
type AuditDetail = Record<string, unknown>;

export const audit = {
  loading: "Loading audit log…",
  heads: { when: "Time", what: "Action", to: "Target", from: "IP address" },
  cluster: "System",
  deletedUser: "A deleted user",
  /** By the names that the API has for them. */
  actions: {
    "node.cordon": (who: string, what: string) => `${who} cordoned node ${what}`,
    "edge.drain": (who: string, what: string) => `${who} started draining edge ${what}`,
    "edge.adopt_store": (who: string, what: string) => `${who} adopted the recording store of edge ${what}`,
    "node.drain": (who: string, what: string) => `${who} started draining node ${what}`,
    "node.undrain": (who: string, what: string) => `${who} put node ${what} back into service`,
    "node.enrol": (who: string, what: string) => `${who} added node ${what}`,
    "node.remove": (who: string, what: string) => `${who} removed node ${what}`,
    "node.rotate_secret": (who: string, what: string) => `${who} created a new secret for node ${what}`,
    "node.update": (who: string, what: string) => `${who} changed the settings of node ${what}`,
    "webhook.create": (who: string, _: string, { host }: AuditDetail) => `${who} created a webhook to ${host}`,
    "webhook.update": (who: string, _: string, { host }: AuditDetail) => `${who} changed the webhook to ${host}`,
    "webhook.rotate_secret": (who: string) => `${who} created a new secret for a webhook`,
    "webhook.replay": (who: string) => `${who} redelivered webhook events`,
    "webhook.delete": (who: string) => `${who} deleted a webhook`,
    "secret.rotate": (who: string) => `${who} rotated the cluster secret`,
    "session.kick": (who: string, _: string, { role, stream }: AuditDetail) =>
      `${who} disconnected a ${role === "publish" ? "publisher" : "viewer"} of “${stream}”`,
    "stream.create": (who: string, what: string) => `${who} created “${what}”`,
    "recording.delete": (who: string, what: string) => `${who} deleted a recording of “${what}”`,
    "stream.create_output": (who: string, what: string) => `${who} added a restream to “${what}”`,
    "stream.delete_output": (who: string, what: string) => `${who} removed a restream from “${what}”`,
    "recording.publish": (who: string, what: string) => `${who} published a recording of “${what}”`,
    "recording.unpublish": (who: string, what: string) => `${who} made a recording of “${what}” private`,
    "stream.exceed_quota": (who: string, what: string) => `${who} stopped “${what}”: quota exceeded`,
    "stream.set_source": (who: string, what: string) => `${who} set the source of “${what}”`,
    "stream.delete_source": (who: string, what: string) => `${who} removed the source of “${what}”`,
    "stream.update_output": (who: string, what: string) => `${who} changed a restream of “${what}”`,
    "user.set_quota": (who: string, what: string) => `${who} changed the quotas of ${what}`,
    "user.unlink": (who: string, what: string) => `${who} unlinked ${what} from SSO`,
    "user.enable_totp": (who: string) => `${who} turned on two-factor authentication`,
    "user.disable_totp": (who: string) => `${who} turned off two-factor authentication`,
    "user.link": (who: string) => `${who} signed in with SSO for the first time`,
    "stream.rehearse": (who: string, what: string) => `${who} started a rehearsal of “${what}”`,
    "stream.go_live": (who: string, what: string) => `${who} opened “${what}” to its audience`,
    "stream.add_manager": (who: string, what: string) => `${who} added a manager to “${what}”`,
    "stream.remove_manager": (who: string, what: string) => `${who} removed a manager from “${what}”`,
    "stream.transfer": (who: string, what: string) => `${who} handed “${what}” over to a new owner`,
    "stream.publish_replay": (who: string, what: string) => `${who} published the replay of “${what}”`,
    "stream.withdraw_replay": (who: string, what: string) => `${who} withdrew the replay of “${what}”`,
    "stream.revoke_viewer": (who: string, what: string) => `${who} revoked a viewer’s access to “${what}”`,
    "stream.unblock_viewer": (who: string, what: string) => `${who} restored a viewer’s access to “${what}”`,
    "stream.end": (who: string, what: string) => `${who} ended the broadcast of “${what}”`,
    "stream.delete": (who: string, what: string) => `${who} deleted “${what}”`,
    "stream.update": (who: string, what: string, { title, visibility }: AuditDetail) =>
      visibility
        ? `${who} made “${what}” ${visibility}`
        : title
          ? `${who} renamed a stream to “${title}”`
          : `${who} changed “${what}”`,
    "stream.create_key": (who: string, what: string) => `${who} created a stream key for “${what}”`,
    "stream.revoke_key": (who: string, what: string) => `${who} revoked a stream key for “${what}”`,
    "stream.set_srt_passphrase": (who: string, what: string) => `${who} set the SRT passphrase of “${what}”`,
    "stream.remove_srt_passphrase": (who: string, what: string) => `${who} removed the SRT passphrase of “${what}”`,
    "stream.rotate_key": (who: string, what: string) => `${who} replaced the stream key of “${what}”`,
    "link.create": (who: string, what: string) => `${who} created a share link for “${what}”`,
    "token.issue": (who: string, what: string) => `${who} created a token for “${what}”`,
    "token.revoke": (who: string, what: string, { link }: AuditDetail) =>
      `${who} revoked a ${link ? "share link" : "token"} for “${what}”`,
    "user.register": (who: string) => `${who} signed up`,
    "user.create": (who: string, what: string) => `${who} invited ${what}`,
    "user.delete": (who: string) => `${who} deleted their account`,
    "user.login": (who: string) => `${who} signed in`,
    "user.logout": (who: string) => `${who} signed out`,
    "user.logout_others": (who: string) => `${who} signed out on all other devices`,
    "user.logout_everywhere": (who: string) => `${who} signed out everywhere`,
    "user.refresh_reused": (who: string) => `${who} was signed out: refresh token reuse detected`,
    "user.change_password": (who: string) => `${who} changed their password`,
    "user.change_profile": (who: string) => `${who} changed their profile`,
    "user.change_handle": (who: string) => `${who} changed their page address`,
    "user.create_api_key": (who: string, _: string, { name }: AuditDetail) => `${who} created the API key “${name}”`,
    "user.revoke_api_key": (who: string) => `${who} revoked an API key`,
    "user.reset_code": (who: string, what: string) => `${who} created a password reset link for ${what}`,
    "user.reset_password": (who: string) => `${who} set a new password with a reset link`,
    "user.make_admin": (who: string, what: string) => `${who} made ${what} an administrator`,
    "user.update": (who: string, what: string, { role, disabled }: AuditDetail) => {
      if (typeof disabled === "boolean") return `${who} ${disabled ? "disabled" : "enabled"} ${what}`;
      if (!role) return `${who} changed the account of ${what}`;
      return role === "admin" ? `${who} made ${what} an administrator` : `${who} removed ${what}’s administrator role`;
    },
  },
  example: "name, stream, node or IP address",
  none: "No entries",
  noneYet: "Changes to streams, keys, tokens, nodes and accounts are listed here.",
};
