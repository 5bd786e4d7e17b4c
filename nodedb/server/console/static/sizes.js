// Sizes of tables and indexes: guessed at first, and marked so, until the node has measured them.

import { bytes } from "./format.js";

/** By OID; kept from page to page. */
const measured = new Map();

export const takeSizes = (rows) => rows.forEach((row) => measured.set(row.oid, row.bytes));

/** Returns the size of some relations together, and whether it is the guess. */
export function sizeOf(oids, guess) {
  if (!oids.every((oid) => measured.has(oid))) return [guess, true];
  return [oids.reduce((sum, oid) => sum + measured.get(oid), 0), false];
}

export const sizeText = (size, isGuess) => (size === null ? "…" : `${isGuess ? "≈ " : ""}${bytes(size)}`);
export const sizeColumn = (name, label) => ({ name, label, isNumber: true, text: (row) => sizeText(row[name], row.isGuess) });
export const totalText = (rows, name) => sizeText(rows.reduce((sum, row) => sum + row[name], 0), rows.some((row) => row.isGuess));
export const qualified = (schema, name) => (schema === "public" ? name : `${schema}.${name}`);
