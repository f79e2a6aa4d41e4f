/** Texts of the operators' pages, in the reader's language. The German ones load with these pages, so that viewers do not download them. */
import { admin as de } from "./de/admin";
import { admin as en } from "./en/admin";
import { bundled } from "./language";

export const admin = bundled({ en, de });
