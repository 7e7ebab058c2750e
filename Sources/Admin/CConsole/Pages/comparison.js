// Shows which lines differ between two texts.

import { data, h } from './elements.js';
import { plural } from './text.js';

// Beyond so many pairs of lines the page would block, so all between the common start and end counts as changed.
const mostPairs = 16000000;
const contextLines = 6;

// A comma comes and goes with the next item of a list, and is no change of its own line.
const essence = (line) => line.replace(/,$/, '');

// One sign for each line of the result, by the longest common subsequence: ' ' kept, '-' removed, '+' added.
function align(before, after) {
    if (before.length * after.length > mostPairs) return '-'.repeat(before.length) + '+'.repeat(after.length);
    const common = Array.from({ length: before.length + 1 }, () => new Uint16Array(after.length + 1));
    for (let row = before.length - 1; row >= 0; row -= 1) {
        for (let column = after.length - 1; column >= 0; column -= 1) {
            common[row][column] = before[row] === after[column] ? common[row + 1][column + 1] + 1
                : Math.max(common[row + 1][column], common[row][column + 1]);
        }
    }
    let [signs, row, column] = ['', 0, 0];
    while (row < before.length && column < after.length) {
        const sign = before[row] === after[column] ? ' ' : common[row + 1][column] >= common[row][column + 1] ? '-' : '+';
        if (sign !== '+') row += 1;
        if (sign !== '-') column += 1;
        signs += sign;
    }
    return signs + '-'.repeat(before.length - row) + '+'.repeat(after.length - column);
}

function signsOf(before, after) {
    const shorter = Math.min(before.length, after.length);
    let [start, end] = [0, 0];
    while (start < shorter && before[start] === after[start]) start += 1;
    while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end += 1;
    const middle = (lines) => lines.slice(start, lines.length - end);
    return ' '.repeat(start) + align(middle(before), middle(after)) + ' '.repeat(end);
}

export function comparison(oldText, newText) {
    if (oldText === newText) return h('p.quiet', 'There is no difference.');
    const [before, after] = [oldText.split('\n'), newText.split('\n')];
    const runs = signsOf(before.map(essence), after.map(essence)).match(/ +|-+|\++/g);
    return h('pre.schema.comparison', { tabindex: 0 }, runs.map((run) => {
        const [sign] = run;
        const block = (lines, name) => data(lines.map((line) => `${sign} ${line}`).join('\n'), name);
        if (sign === '-') return block(before.splice(0, run.length), 'del.error');
        const lines = after.splice(0, run.length);
        if (sign === '+') return block(lines, 'ins.good');
        before.splice(0, run.length);
        if (lines.length <= 3 * contextLines) return block(lines, 'span');
        return [block(lines.slice(0, contextLines), 'span'),
            h('span.quiet', `  … ${plural(lines.length - 2 * contextLines, 'equal line')} …`),
            block(lines.slice(-contextLines), 'span')];
    }));
}
