// The entries of docs/runbook.md, which every node serves as a file. It needs neither a login nor a quorum.

import { Refusal } from './api.js';
import { data, h, note, show } from './elements.js';

const entryPath = (name) => `#/runbook/${encodeURIComponent(name)}`;

// Leads from a finding to its entry.
export const runbookButton = ({ code }) =>
    code && h('a.button', { href: entryPath(code), 'aria-label': `What to do: ${code}` }, 'What to do');

// Splits the file into [{ title, entries: [{ name, lines }] }]. Text outside the entries is left out.
function readSections(text) {
    const sections = [];
    let entry = null;
    let isCode = false;
    for (const line of text.split('\n')) {
        if (line.trim().startsWith('```')) isCode = !isCode;
        const [, level, name] = (!isCode && line.match(/^(#+) (.*)/)) || [];
        if (!level) {
            entry?.lines.push(line);
            continue;
        }
        entry = level === '###' ? { name, lines: [] } : null;
        if (entry) sections.at(-1).entries.push(entry);
        if (level === '##') sections.push({ title: name, entries: [] });
    }
    return sections;
}

// Code, bold text and links. The node has no other page of the manual, so a link to one becomes its path.
function inline(text) {
    return text.split(/(`[^`]+`|\*\*.+?\*\*|\[[^\]]+\]\([^)]+\))/).map((part, index) => {
        if (index % 2 === 0) return part;
        if (part.startsWith('`')) return h('code', part.slice(1, -1));
        if (part.startsWith('**')) return h('strong', inline(part.slice(2, -2)));
        const [label, target] = part.slice(1, -1).split('](');
        return target.startsWith('#') ? h('a', { href: entryPath(target.slice(1)) }, inline(label))
            : [inline(label), h('span.quiet', ` (docs/${target})`)];
    });
}

// Paragraphs, lists and fenced blocks. A fenced block directly after an item of a list belongs to that item.
function blocks(lines) {
    const result = [];
    const rest = [...lines];
    const itemMark = /^(\d+\.|-) /;
    const isFence = (line) => line.trim().startsWith('```');
    const takeUntil = (isEnd) => {
        const end = rest.findIndex(isEnd);
        return rest.splice(0, end < 0 ? rest.length : end);
    };
    let list = null;
    while (rest.length > 0) {
        const line = rest.shift();
        if (line.trim() === '') {
            list = null;
        } else if (isFence(line)) {
            const code = h('pre', takeUntil(isFence).map((one) => one.slice(line.indexOf('`'))).join('\n'));
            rest.shift();
            if (list) list.lastChild.append(code);
            else result.push(code);
        } else {
            const more = takeUntil((one) => one.trim() === '' || isFence(one) || itemMark.test(one));
            const content = inline([line.replace(itemMark, ''), ...more].map((one) => one.trim()).join(' '));
            if (!itemMark.test(line)) {
                result.push(h('p', content));
                continue;
            }
            if (!list) {
                list = h(line.startsWith('-') ? 'ul' : 'ol');
                result.push(list);
            }
            list.append(h('li', content));
        }
    }
    return result;
}

async function loadSections(signal) {
    const response = await fetch(new URL('runbook.md', import.meta.url), { signal }).catch((error) => {
        if (error.name === 'AbortError') throw error;
    });
    if (!response?.ok) {
        throw new Refusal(response?.status ?? 0, 'unreachable', 'The broker does not send the runbook.',
            'The command dmq runbook prints it without a cluster. The page keeps trying.');
    }
    return readSections(await response.text());
}

const contents = (sections) => sections.map(({ title, entries }) => [h('h2', title),
    h('ul.entries', entries.map(({ name }) => h('li', h('a', { href: entryPath(name) }, name))))]);

function entryNamed(name, sections) {
    const entry = sections.flatMap(({ entries }) => entries)
        .find((one) => one.name.toLowerCase() === name.toLowerCase());
    if (entry) return h('article.panel.runbook', blocks(entry.lines));
    return h('ul.notes', note('advice', ['The runbook of this node has no entry for ', data(name), '.'],
        'The code may come from a node with a newer release. Open the console of that node, or run dmq runbook '
        + 'there.'));
}

// Shows one entry, or without a name the list of all.
export function runbookPage(view) {
    const [name] = view.parts;
    const content = h('section');
    let sections = null;
    if (name) view.title(name);
    view.element.append(h('div', name && h('p.crumbs', h('a', { href: '#/runbook' }, 'Runbook')),
        h('div.title', h('h1', data(name || 'Runbook')))), content);
    view.every(5, async () => {
        if (sections) return;
        sections = await loadSections(view.signal);
        show(content, name ? entryNamed(name, sections) : contents(sections));
    });
}
