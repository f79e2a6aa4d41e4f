/** By warning code. The API's own texts are English. */
const warnings: Record<string, string> = {};

export const outputs = { warnings };
