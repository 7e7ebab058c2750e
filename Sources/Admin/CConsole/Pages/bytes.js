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
