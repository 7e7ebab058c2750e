// Finds the place in a JSON text that a refusal of the node names.

import { bytesOfText, jsonTokens } from './decoders.js';

const stepsOf = (pointer) => pointer.split('/').slice(1).map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));

// The index behind the value that begins with a token.
function behind(tokens, start) {
    let [index, depth] = [start, 0];
    do {
        const [token] = tokens[index++];
        if ('{['.includes(token)) depth += 1;
        if ('}]'.includes(token)) depth -= 1;
    } while (depth > 0 && index < tokens.length);
    return index;
}

// The first token of a field's value, or of an item; null if it is not there.
function child(tokens, start, step) {
    if (!'{['.includes(tokens[start][0])) return null;
    const [isObject, end] = [tokens[start][0] === '{', behind(tokens, start) - 1];
    for (let index = start + 1, count = 0; index < end; count += 1) {
        const value = isObject ? index + 2 : index;
        if (step === (isObject ? JSON.parse(tokens[index][0]) : String(count))) return value;
        index = behind(tokens, value) + 1;
    }
    return null;
}

// Returns [start, end] for a JSON Pointer, or for a line and a column in bytes. For a missing field the range is
// empty, and lies where the field can be typed.
export function rangeOf(text, { pointer, line, column }) {
    if (line) {
        const lines = text.split('\n');
        const before = new TextDecoder().decode(bytesOfText(lines[line - 1] ?? '').subarray(0, column - 1));
        const start = [...lines.slice(0, line - 1), before].join('\n').length;
        return [start, start];
    }
    const tokens = [...text.matchAll(jsonTokens)];
    if (tokens.length === 0 || !pointer) return [0, 0];
    let index = 0;
    for (const step of stepsOf(pointer)) {
        const inner = child(tokens, index, step);
        if (inner === null && tokens[index][0] === '{') return [tokens[index].index + 1, tokens[index].index + 1];
        if (inner === null) break;
        index = inner;
    }
    const last = tokens[behind(tokens, index) - 1];
    return [tokens[index].index, last.index + last[0].length];
}
