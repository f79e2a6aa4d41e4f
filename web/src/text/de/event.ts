import type { event as english } from "../en/event";
import { counted, number } from "../language";

const people = counted("Person", "Personen");

export const event: typeof english = {
  summary: "Zusammenfassung",
  summaryMeans: "optional, für Zuschauer und im Kalender sichtbar",
  duration: "Geplante Dauer in Minuten",
  durationMeans: "optional, für Kalender",
  review: "Aufzeichnungen als Entwurf behalten",
  reviewMeans:
    "Zuschauer können während der Übertragung zurückspulen. Danach sehen sie nur die Wiederholung, die du veröffentlichst.",
  reviewOff:
    "Beim Speichern werden die Entwürfe freigegeben: Wer sie live sehen durfte, kann sie dann abspielen. Zurückgezogene Wiederholungen bleiben Entwürfe.",
  notManager: "Du verwaltest diesen Stream nicht. Sein Besitzer kann dich als Manager hinzufügen.",
  unsaved: "Nicht gespeicherte Änderungen",
  unsavedElsewhere: "Du hast Änderungen noch nicht gespeichert. Sie gelten noch nicht.",
  showUnsaved: "Änderungen ansehen",
  discard: "Verwerfen",
  audience: {
    means: "Für Mitarbeitende: Zuschauer melden sich an und stehen mit Namen in der Teilnahmeliste.",
    title: "Publikum",
    everyone: "Alle mit einem Konto",
    selected: "Ausgewählte Gruppen und Personen",
    groups: "SSO-Gruppen",
    groupsMeans: "eine pro Zeile, wie dein Identitätsanbieter sie nennt",
    users: "Personen",
    usersMeans: "E-Mail-Adressen, eine pro Zeile",
    open: "Selbst registrierte Konten können nicht zuschauen. Dafür braucht es SSO oder die Einladung eines Admins.",
  },
  rehearsal: {
    title: "Probe",
    means: "Teste Bild und Ton mit den anderen Managern und geh dann ohne neue Verbindung live.",
    start: "Zuerst proben",
    running: "Nur Manager sehen den Stream. Nichts wird aufgezeichnet oder weitergeleitet.",
    send: "Probe starten",
    ask: "Stream für das Publikum öffnen?",
    askMeans: "Die Zuschauer sind in wenigen Sekunden dabei. Von der Probe sehen sie nichts.",
    askOffline: "Gerade wird nichts gesendet. Die Zuschauer sehen den Stream, sobald er beginnt.",
  },
  sourceRehearsal: {
    title: "Keine Aufzeichnung",
    running:
      "Für diesen Stream läuft eine Probe. Bis du sie beendest, wird nichts aufgezeichnet oder weitergeleitet, und nur Manager können zusehen.",
    end: "Probe beenden",
    ask: "Probe beenden?",
    askMeans:
      "Aufzeichnung und Weiterleitung laufen weiter, falls sie eingeschaltet sind. Alle mit Zugriff können wieder zusehen.",
    askOffline:
      "Sobald die Quelle verbunden ist, laufen Aufzeichnung und Weiterleitung weiter, falls sie eingeschaltet sind. Alle mit Zugriff können wieder zusehen.",
  },
  mail: {
    title: "E-Mail an das Publikum",
    reaches: (count) => `Sie erreicht ${people(count)}.`,
    groups: "Mitglieder einer Gruppe erhalten sie nur, wenn sie sich hier schon einmal angemeldet haben.",
    ask: (count) => `E-Mail an ${people(count)} senden?`,
    sent: (sent, all) => `${number(sent)} von ${number(all)} gesendet`,
    failed: (count) => `${number(count)} fehlgeschlagen`,
    newcomers: "Wer kein Konto hat, braucht SSO oder die Einladung eines Admins. Eine Registrierung genügt nicht.",
    publishFirst: "Sobald du die Wiederholung veröffentlichst, kannst du sie hier ankündigen.",
    invitation: {
      name: "Einladung",
      send: "Einladung senden",
      means:
        "Sie ist auf Englisch und enthält Titel, Zusammenfassung und Link, bei geplantem Beginn auch eine Kalenderdatei.",
    },
    replay: {
      name: "Wiederholung",
      send: "Wiederholung ankündigen",
      means: "Sie meldet auf Englisch, dass die Wiederholung bereitsteht, mit Zusammenfassung und Link.",
    },
  },
  replay: {
    parts: counted("Teil", "Teile"),
    title: "Wiederholung",
    draft: "Entwurf",
    draftMeans: "Bis du sie veröffentlichst, sehen nur Manager diese Aufzeichnung.",
    published: "Veröffentlicht. Der Link des Streams bietet diese Wiederholung an.",
    offer: "Biete diese Aufzeichnung unter dem Link des Streams an.",
    trim: "Kürzen und veröffentlichen",
    edit: "Wiederholung bearbeiten",
    from: "Anfang",
    to: "Ende",
    here: "Aktuelle Position übernehmen",
    trimMeans: "Zuschauer bekommen nichts außerhalb dieses Teils. Manager behalten die ganze Aufzeichnung.",
    invalid: "Gib Zeiten wie 1:30 ein. Der Anfang muss vor dem Ende liegen.",
    publish: "Wiederholung veröffentlichen",
    update: "Wiederholung aktualisieren",
    earlier: "Veröffentlicht. Sie steht unter Aufzeichnungen, aber der Link des Streams bietet sie nicht mehr an.",
    forWhom: "Wer die Wiederholung sehen kann",
    publishedFor: {
      audience: {
        label: "Nur das Publikum",
        means:
          "Das angemeldete Publikum des Streams und alle mit einem Freigabelink, auch wenn der Stream öffentlich ist.",
      },
      everyone: {
        label: "Alle, die den Stream sehen können",
        means: "Solange der Stream nicht privat ist, sind das alle mit seinem Link.",
      },
    },
    cutAsk: "Mit diesem Anfang und Ende veröffentlichen?",
    withdrawAsk: "Diese Wiederholung zurückziehen?",
    withdrawMeans: "Sie wird ein Entwurf, den nur Manager sehen.",
    withdrawToPrivate:
      "Sie wird eine private Aufzeichnung. Das angemeldete Publikum und alle mit einem Freigabelink können sie weiter sehen.",
    withdrawAlso: "Die Aufbewahrung gilt wieder für sie. Links zu Ausschnitten gelten weiter.",
    keepPrivate: "Privat halten",
    keepPrivateMeans:
      "Solange der Stream privat ist, ändert sich nichts. Wenn du ihn öffentlich machst, bleibt diese Aufzeichnung privat.",
    withdraw: "Zurückziehen",
  },
  share: {
    audience:
      "Schick diesen Link an dein Publikum. Er kündigt die Veranstaltung an, zeigt sie und bietet danach die Wiederholung an.",
    guests: "Gäste ohne Konto",
    invitation: "der Veranstaltung und einem Jahr Wiederholung",
    tooShort: "Dieser Link würde vor dem Ende der Veranstaltung ablaufen.",
    addresses: "Adressen für andere Player",
    addressesMean: "VLC, mpv und die meisten Fernseher spielen die HLS-Adresse ab.",
    needLink: "Erstelle zuerst einen Freigabelink. Die Adressen gelten dann so lange wie dieser Link.",
  },
  managers: {
    title: "Manager",
    means:
      "Manager können diesen Stream betreiben und seine Einstellungen ändern. Nur der Besitzer kann Manager hinzufügen, ihn übergeben oder löschen.",
    owner: "Besitzer",
    email: "E-Mail der Person",
    add: "Manager hinzufügen",
    unknown: "Es gibt kein Konto mit dieser E-Mail. Bitte die Person, sich einmal anzumelden, und versuch es erneut.",
    remove: "Entfernen",
    removeAsk: (name) => `${name} als Manager entfernen?`,
    removeMeans:
      "Die Streamschlüssel, Freigabelinks, Links zu Ausschnitten und Weiterleitungen dieser Person werden ungültig. Wer sie nutzt, wird getrennt.",
    pending: "Noch nicht angenommen",
    pendingMeans:
      "Neue Manager können den Stream sofort betreiben. Zum Besitzer kannst du sie machen, sobald sie unter „Meine Streams“ angenommen haben.",
    transfer: "Zum Besitzer machen",
    transferAsk: (name) => `Diesen Stream an ${name} übergeben?`,
    transferMeans:
      "Die Person erhält den Stream mit seinen Aufzeichnungen. Links gelten weiter, und der bisherige Besitzer wird Manager.",
  },
  attendance: {
    title: "Teilnahme",
    loading: "Teilnahme wird geladen …",
    means: "Eine Zeile pro Person, mit der tatsächlich gesehenen Zeit. Die Angaben sind bis zu einer Minute alt.",
    none: "Noch keine Teilnahme",
    noneYet: "Hier erscheint, wer einen Stream nur für Angemeldete angesehen hat. Anonyme Aufrufe stehen im Verlauf.",
    disabled: "Diese Website speichert nicht, wer zugeschaut hat.",
    from: "Von",
    to: "Bis",
    totals: { people: "Personen", live: "Live gesehen", replay: "Wiederholung gesehen", average: "Mittlere Dauer" },
    heads: {
      name: "Name",
      email: "E-Mail",
      live: "Live",
      replay: "Wiederholung",
      joined: "Zuerst dabei",
      access: "Zugriff",
    },
    revoke: "Entziehen",
    revokeAsk: (name) => `${name} den Zugriff entziehen?`,
    revokeMeans: "Die Person wird getrennt und kann weder den Stream noch die Wiederholung ansehen.",
    revoked: "Zugriff entzogen",
    restore: "Zugriff wiederherstellen",
  },
};
