// Converts between bytes and text.

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

// Null where the bytes are not UTF-8.
export function textOfBytes(bytes) {
    try { return strict.decode(bytes); } catch { return null; }
}

export const base64OfBytes = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
export const hexOfBytes = (bytes) => `0x${Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')}`;

// Editors and shells on Windows save UTF-16 with a byte order mark, or use their code page.
export function textOfFile(bytes) {
    const encoding = { '0xfffe': 'utf-16le', '0xfeff': 'utf-16be' }[hexOfBytes(bytes.subarray(0, 2))]
        ?? (textOfBytes(bytes) === null ? 'windows-1252' : 'utf-8');
    return new TextDecoder(encoding).decode(bytes);
}

// The digits of what Java's IntegerSerializer or LongSerializer has written; null for text and for other lengths.
// The node's search reads numbers by the same rule.
export function numberOfBytes(bytes) {
    if (bytes.length !== 4 && bytes.length !== 8 || isReadable(bytes)) return null;
    return String(BigInt.asIntN(8 * bytes.length, BigInt(hexOfBytes(bytes))));
}

export const numberType = (bytes) => bytes.length === 8 ? 'Long' : 'Integer';

// Whether bytes are UTF-8 without other controls than tabs and line ends.
export const isReadable = (bytes) => textOfBytes(bytes) !== null
    && bytes.every((byte) => byte >= 0x20 ? byte !== 0x7f : [9, 10, 13].includes(byte));
