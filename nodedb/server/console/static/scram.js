// The client's side of SCRAM-SHA-256: the password stays in the browser, and the node proves that it
// knows it as well. Source: RFC 5802, RFC 7677.

import { hmac, pbkdf2, sha256, xor } from "./sha256.js";

const encode = (text) => new TextEncoder().encode(text);
const toBase64 = (data) => btoa(String.fromCharCode(...data));
const fromBase64 = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

/**
 * What is hashed of a password: SASLprep, so far as browsers know it. A password with a control
 * character is taken as it is, as by PostgreSQL.
 */
export function prepare(password) {
  if (/^[ -~]*$/.test(password)) return password;
  const mapped = password
    .replace(/[\u00ad\u034f\u1806\u180b-\u180d\u200b-\u200d\u2060\ufe00-\ufe0f\ufeff]/g, "")
    .replace(/[\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]/g, " ");
  const prepared = mapped.normalize("NFKC");
  return prepared === "" || /\p{Cc}|\p{Cs}|\p{Co}/u.test(prepared) ? password : prepared;
}

/** Sign in; `post` sends a message and returns the answer. Throws what the node says, or that it lies. */
export async function signIn(role, password, post) {
  const nonce = toBase64(crypto.getRandomValues(new Uint8Array(18)));
  const first = `n=,r=${nonce}`;
  const begun = await post("sign-in", { role, message: `n,,${first}` });
  const fields = Object.fromEntries(begun.message.split(",").map((part) => [part[0], part.slice(2)]));
  if (!fields.r?.startsWith(nonce)) throw new Error("the node's answer is not to this question");
  const salted = pbkdf2(encode(prepare(password)), fromBase64(fields.s), Number(fields.i));
  const clientKey = hmac(salted, encode("Client Key"));
  const withoutProof = `c=biws,r=${fields.r}`;
  const message = encode(`${first},${begun.message},${withoutProof}`);
  const proof = xor(clientKey, hmac(sha256(clientKey), message));
  const final = `${withoutProof},p=${toBase64(proof)}`;
  const ended = await post("sign-in/proof", { exchange: begun.exchange, message: final });
  const expected = toBase64(hmac(hmac(salted, encode("Server Key")), message));
  if (ended.message !== `v=${expected}`) throw new Error("the node does not know this password itself");
}
