// Takes records out of the console: to the clipboard, or to a file.

import { h, say } from './elements.js';

export async function copy(text) {
    try {
        await navigator.clipboard.writeText(text);
    } catch {
        // Browsers offer the Clipboard API only with HTTPS and on localhost.
        const fill = (event) => {
            event.clipboardData.setData('text/plain', text);
            event.preventDefault();
        };
        document.addEventListener('copy', fill);
        const isCopied = document.execCommand('copy');
        document.removeEventListener('copy', fill);
        if (!isCopied) return say('The browser does not allow copying. Select the text instead.');
    }
    say('Copied.');
}

// Saves a list of strings or byte arrays as one file.
export function download(name, parts) {
    const address = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
    h('a', { href: address, download: name }).click();
    // The browser reads the data some time after the click.
    setTimeout(() => URL.revokeObjectURL(address), 60000);
}

// A record as the node has sent it, in one line that `dmq produce --from-json` reads.
export function recordLine({ timestampDigits, ...record }, partitionCount) {
    const timestamp = timestampDigits ? JSON.rawJSON(timestampDigits) : record.timestamp;
    return `${JSON.stringify({ ...record, timestamp, partitionCount })}\n`;
}
