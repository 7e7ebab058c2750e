// Bytes of keys and values as text: JSON, hexadecimal, Avro and Protocol Buffers.

import { textOfBytes } from './bytes.js';
import { unescaped } from './json.js';
import { decodePasted } from './pasted.js';

export const kinds = [['auto', 'Automatic'], ['text', 'Text'], ['json', 'JSON'], ['hex', 'Hexadecimal'],
    ['avro', 'Avro'], ['protobuf', 'Protobuf']];
export const needsSchema = (kind) => kind === 'avro' || kind === 'protobuf';

export const bytesOfText = (text) => new TextEncoder().encode(text);
export const bytesOfBase64 = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

// Resolves with the text of bytes of any kind. `header` is the record's header that names a schema.
export async function decode(bytes, kind, schema = '', header = null) {
    if (!needsSchema(kind)) return plainText(bytes, kind);
    const [{ json, error }] = await decodePasted([{ bytes, header }], kind, schema);
    if (error) throw new Error(error);
    return indented(json);
}

// The text of bytes that need no schema. Throws an error with words for people where they are not of the kind.
export function plainText(bytes, kind = 'auto') {
    switch (kind) {
    case 'hex': return hex(bytes);
    case 'json': {
        const text = textOfBytes(bytes);
        if (text === null) throw new Error('These bytes are not text, so they are not JSON.');
        return unescaped(indented(text));
    }
    default: {
        const text = textOfBytes(bytes);
        if (text === null) return hex(bytes);
        if (kind === 'text' || !/^\s*[{["]/.test(text)) return text;
        try { return unescaped(indented(text)); } catch { return text; }
    }
    }
}

export function hex(bytes) {
    const lines = [];
    for (let start = 0; start < bytes.length; start += 16) {
        const line = [...bytes.subarray(start, start + 16)];
        const digits = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ').padEnd(48);
        const letters = line.map((byte) => byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : '·').join('');
        lines.push(`${start.toString(16).padStart(8, '0')}  ${digits} ${letters}`);
    }
    return lines.join('\n');
}

export const jsonTokens = /"(?:[^"\\]+|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;

// JSON with line ends and indents. Numbers keep all their digits: their text is copied.
export function indented(text) {
    JSON.parse(text);
    const tokens = text.match(jsonTokens) ?? [];
    let [result, depth] = ['', 0];
    const line = () => '\n' + '  '.repeat(depth);
    tokens.forEach((token, index) => {
        const isEmpty = '{['.includes(tokens[index - 1] ?? ' ');
        if (token === '{' || token === '[') {
            depth += 1;
            result += '}]'.includes(tokens[index + 1]) ? token : token + line();
        } else if (token === '}' || token === ']') {
            depth -= 1;
            result += isEmpty ? token : line() + token;
        } else if (token === ',') result += token + line();
        else result += token === ':' ? ': ' : token;
    });
    return result;
}
