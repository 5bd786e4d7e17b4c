// SHA-256, HMAC and PBKDF2. The browser's own exist only over TLS and on localhost; signing in has to
// work, without giving the password away, wherever the page does. Source: FIPS 180-4, RFC 2104, RFC 8018.

const BLOCK_BYTES = 64;

/** The first 32 bits of the fraction of a number. */
const fraction = (value) => ((value - Math.floor(value)) * 2 ** 32) | 0;

const primes = [];
for (let candidate = 2; primes.length < 64; candidate += 1) {
  if (primes.every((prime) => candidate % prime)) primes.push(candidate);
}
const START = primes.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
const ROUNDS = primes.map((prime) => fraction(Math.cbrt(prime)));

const rotate = (word, count) => (word >>> count) | (word << (32 - count));
const words = new Int32Array(64);

function compress(hash, view, offset) {
  for (let i = 0; i < 16; i += 1) words[i] = view.getInt32(offset + 4 * i);
  for (let i = 16; i < 64; i += 1) {
    const a = words[i - 15];
    const b = words[i - 2];
    const small0 = rotate(a, 7) ^ rotate(a, 18) ^ (a >>> 3);
    const small1 = rotate(b, 17) ^ rotate(b, 19) ^ (b >>> 10);
    words[i] = words[i - 16] + small0 + words[i - 7] + small1;
  }
  let [a, b, c, d, e, f, g, last] = hash;
  for (let i = 0; i < 64; i += 1) {
    const big1 = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25);
    const first = (last + big1 + ((e & f) ^ (~e & g)) + ROUNDS[i] + words[i]) | 0;
    const big0 = rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22);
    const second = (big0 + ((a & b) ^ (a & c) ^ (b & c))) | 0;
    [last, g, f, e, d, c, b, a] = [g, f, e, (d + first) | 0, c, b, a, (first + second) | 0];
  }
  [a, b, c, d, e, f, g, last].forEach((word, i) => {
    hash[i] = (hash[i] + word) | 0;
  });
}

export function sha256(data) {
  const padded = new Uint8Array(Math.ceil((data.length + 9) / BLOCK_BYTES) * BLOCK_BYTES);
  padded.set(data);
  padded[data.length] = 0x80;
  const view = new DataView(padded.buffer);
  view.setUint32(padded.length - 8, Math.floor(data.length / 2 ** 29));
  view.setUint32(padded.length - 4, data.length << 3);
  const hash = [...START];
  for (let offset = 0; offset < padded.length; offset += BLOCK_BYTES) compress(hash, view, offset);
  const result = new DataView(new ArrayBuffer(32));
  hash.forEach((word, i) => result.setInt32(4 * i, word));
  return new Uint8Array(result.buffer);
}

export function concat(...parts) {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

export const xor = (left, right) => left.map((byte, i) => byte ^ right[i]);

export function hmac(key, data) {
  const block = new Uint8Array(BLOCK_BYTES);
  block.set(key.length > BLOCK_BYTES ? sha256(key) : key);
  const inner = sha256(concat(block.map((byte) => byte ^ 0x36), data));
  return sha256(concat(block.map((byte) => byte ^ 0x5c), inner));
}

/** The first block of PBKDF2-HMAC-SHA-256, which is all that SCRAM wants. */
export function pbkdf2(password, salt, iterations) {
  let step = hmac(password, concat(salt, Uint8Array.of(0, 0, 0, 1)));
  let result = step;
  for (let i = 1; i < iterations; i += 1) {
    step = hmac(password, step);
    result = xor(result, step);
  }
  return result;
}
