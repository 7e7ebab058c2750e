// Syntax colours for JSON. The text is only split, never parsed: numbers keep their digits, and a cut preview works.

import { h, visible } from './elements.js';

// Longer text stays plain, because an element for each token would block the page.
const longestColoured = 100000;
const tokens = /("(?:[^"\\]|\\.)*"?)(\s*:)?|(-?\d[\d.eE+-]*)|\b(?:true|false|null)\b/g;
// Not "[INFO] started" or "{name}".
const beginsAsJSON = /^\s*(\[[\s[]*([-\d"\]{]|true|false|null)|\{\s*["}])/;

// The text as nodes, in colours if it is a JSON object or array.
export function coloured(original) {
    const text = visible(original);
    if (text.length > longestColoured || !beginsAsJSON.test(text)) return text;
    const nodes = [];
    let end = 0;
    for (const match of text.matchAll(tokens)) {
        const [whole, string, colon, number] = match;
        const token = string ?? whole;
        const kind = colon ? 'key' : string ? 'string' : number ? 'number' : 'literal';
        nodes.push(text.slice(end, match.index), h(`span.json-${kind}`, token));
        end = match.index + token.length;
    }
    return [...nodes, text.slice(end)];
}

// JSON with the characters that its producer has escaped without need. Other text stays as it is.
export function unescaped(text) {
    if (!beginsAsJSON.test(text) && !text.startsWith('"')) return text;
    return text.replace(/(?:\\u[\da-fA-F]{4})+|\\[/\\]/g, (run) => JSON.stringify(JSON.parse(`"${run}"`)).slice(1, -1));
}
