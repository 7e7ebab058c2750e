// The frame of the console: navigation, theme, login and keyboard shortcuts.

import { aclsPage } from './acls.js';
import * as session from './api.js';
import { balancePage } from './balance.js';
import { clientsPage } from './clients.js';
import { mirrorsPage } from './mirrors.js';
import { brokersPage, brokerPage, rejectionsPage } from './brokers.js';
import { data, dialog, field, h, refusal, show, tablePages } from './elements.js';
import { groupPage, groupsPage } from './groups.js';
import { icon } from './icons.js';
import { overviewPage } from './overview.js';
import { missingPermission, permissionsOn } from './permissions.js';
import { queuePage, queuesPage } from './queues.js';
import { quotasPage } from './quotas.js';
import { runbookPage } from './runbook.js';
import { schemasPage, subjectPage } from './schemas.js';
import { scrubPage } from './scrub.js';
import { topicPage, topicsPage } from './topics.js';
import { trafficPage } from './traffic.js';
import { transactionsPage } from './transactions.js';
import { usersPage } from './users.js';

// `needs` is the operation on the cluster without which a page has nothing to show.
const pages = [
    { path: '', name: 'Overview', key: 'o', needs: 'Describe', run: overviewPage },
    { path: 'topics', name: 'Topics', key: 't', run: topicsPage, one: topicPage },
    { path: 'groups', name: 'Consumer groups', key: 'g', run: groupsPage, one: groupPage },
    { path: 'queues', name: 'Queues', key: 'e', run: queuesPage, one: queuePage },
    { path: 'schemas', name: 'Schemas', key: 'c', run: schemasPage, one: subjectPage },
    { path: 'transactions', name: 'Transactions', key: 'x', run: transactionsPage },
    { path: 'brokers', name: 'Brokers', key: 'b', needs: 'Describe', run: brokersPage, one: brokerPage,
        section: 'Cluster' },
    { path: 'clients', name: 'Clients', key: 'i', needs: 'Describe', run: clientsPage },
    { path: 'balance', name: 'Balance', key: 'l', needs: 'Describe', run: balancePage },
    { path: 'traffic', name: 'Traffic', key: 'z', needs: 'Describe', run: trafficPage },
    { path: 'scrub', name: 'Scrub', key: 's', needs: 'Describe', run: scrubPage },
    { path: 'mirrors', name: 'Mirrors', key: 'm', needs: 'Describe', run: mirrorsPage },
    { path: 'rejections', name: 'Rejections', key: 'r', needs: 'Describe', run: rejectionsPage },
    { path: 'users', name: 'Users', key: 'u', needs: 'Describe', run: usersPage, section: 'Access' },
    { path: 'acls', name: 'ACLs', key: 'a', needs: 'Describe', run: aclsPage },
    { path: 'quotas', name: 'Quotas', key: 'q', needs: 'DescribeConfigs', run: quotasPage, section: 'Access' },
];
const main = document.getElementById('content');

/* What a page gets: a place for its elements, its parameters, the user's permissions (`may`), and repeated requests
   that pause while the page is hidden. */
class View {
    #leaving = new AbortController();
    #tasks = [];

    constructor(parts, parameters) {
        this.parts = parts;
        this.parameters = parameters;
        this.signal = this.#leaving.signal;
        this.failure = h('div.failure', { role: 'alert' });
        this.element = h('div.view', this.failure);
    }

    get isVisible() { return !this.signal.aborted && !document.hidden; }

    title(name) { document.title = name ? `${name} · dmq` : 'dmq'; }

    get = (path) => session.get(path, this.signal);

    // Calls a function now and again and again, with a pause after each call; not while the page is hidden.
    every(seconds, work) {
        const task = { isRunning: false, hasFailed: false, timer: 0 };
        task.run = async () => {
            clearTimeout(task.timer);
            if (!this.isVisible || task.isRunning) return;
            task.isRunning = true;
            try {
                await work();
                if (task.hasFailed) show(this.failure);
                task.hasFailed = false;
            } catch (error) {
                // What the page shows stays, and is up to date again after the next call that works.
                task.hasFailed = error.name !== 'AbortError';
                if (task.hasFailed) show(this.failure, refusal(error));
            }
            task.isRunning = false;
            if (this.isVisible) task.timer = setTimeout(task.run, seconds * 1000);
        };
        task.stop = () => clearTimeout(task.timer);
        this.#tasks.push(task);
        task.run();
        return task.run;
    }

    resume() { this.#tasks.forEach((task) => (document.hidden ? task.stop() : task.run())); }

    leave() {
        this.#leaving.abort();
        this.#tasks.forEach((task) => task.stop());
    }
}

let view = null;
// The pages that the user may see; all of them until the permissions are known.
let offered = pages;

function showNavigation(page) {
    const beginsSection = (one) => one.section && offered.find((other) => other.section === one.section) === one;
    show(document.getElementById('navigation'), offered.map((one) => [beginsSection(one) && h('span', one.section),
        h('a', { href: `#/${one.path}`, 'data-path': one.path, 'aria-current': one === page && 'page' },
            icon(one.path || 'overview'), one.name)]));
    // On narrow screens the navigation is one row that scrolls.
    const current = document.querySelector('#navigation [aria-current]');
    if (current) current.parentNode.scrollLeft = current.offsetLeft - (innerWidth - current.offsetWidth) / 2;
}

async function open() {
    const [path, search] = location.hash.replace(/^#\/?/, '').split('?');
    let parts;
    try {
        parts = path.split('/').map(decodeURIComponent);
    } catch {
        parts = [''];
    }
    view?.leave();
    tablePages.clear();
    const opened = new View(parts.slice(1), new URLSearchParams(search));
    view = opened;
    main.replaceChildren(view.element);
    // Asking for the permissions would bring up the login, which may be impossible during an outage.
    if (parts[0] === 'runbook') {
        view.title('Runbook');
        showNavigation(null);
        return runbookPage(view);
    }
    const may = await permissionsOn(parts[1], view.signal);
    if (view !== opened) return;
    Object.assign(view, { may, user: session.user() });
    offered = pages.filter((page) => !page.needs || may(page.needs));
    const page = pages.find((page) => page.path && page.path === parts[0]) ?? offered[0];
    view.title(page.name);
    showNavigation(page);
    if (!offered.includes(page)) {
        return view.element.append(h('div.title', h('h1', page.name)), missingPermission(page.needs));
    }
    (parts[1] && page.one ? page.one : page.run)(view);
}

// MARK: Theme

const themes = ['system', 'light', 'dark'];

function applyTheme() {
    const chosen = localStorage.getItem('dmq.theme');
    const theme = themes.includes(chosen) ? chosen : 'system';
    document.documentElement.dataset.theme = theme;
    return theme;
}

function nextTheme() {
    const theme = themes[(themes.indexOf(applyTheme()) + 1) % themes.length];
    localStorage.setItem('dmq.theme', theme);
    showTools();
}

// MARK: Login

function logIn(failure) {
    showTools();
    return dialog('Sign in to dmq', (close) => {
        const name = h('input', { name: 'username', autocomplete: 'username', required: true });
        const password = h('input', { type: 'password', autocomplete: 'current-password' });
        const token = h('input', { type: 'password', autocomplete: 'off' });
        const problem = h('div.failure', { role: 'alert' }, failure && refusal({ message: failure.message }));
        const submit = async (event) => {
            event.preventDefault();
            try {
                if (token.value) await session.signInWithToken(token.value.trim());
                else await session.signIn(name.value, password.value);
            } catch (error) {
                show(problem, refusal({ message: error.message }));
                return (token.value ? token : password).select();
            }
            close();
            showTools();
            // After a session has expired, somebody else may sign in.
            if (view.may && (token.value || view.user !== session.user())) open();
        };
        token.oninput = () => { name.required = !token.value; };
        return h('form.fields', { onsubmit: submit },
            problem,
            field('User', name), field('Password', password),
            h('details', h('summary', 'Use a token'), field('Bearer token of your issuer', token)),
            h('p.quiet', 'You stay signed in until this tab is closed. The password is not stored.'),
            h('div.actions', h('button.primary', 'Sign in')));
    }, { canClose: false });
}

function logOut() {
    session.signOut();
    showTools();
    open();
}

// MARK: Keyboard

const keys = () => [
    ...offered.map((page) => [`g ${page.key}`, `${page.name}`]),
    ['/', 'Search or filter on this page'],
    ['← →', 'Read the values of a chart that has the focus'],
    ['d', 'Change between the themes'],
    ['?', 'This list'],
    ['Esc', 'Close a dialog'],
];

const showKeys = () => dialog('Keyboard', (close) => [
    h('dl.keys', keys().map(([name, meaning]) =>
        [h('dt', name.split(' ').map((key) => [h('kbd', key), ' '])), h('dd', meaning)])),
    h('p.quiet', 'Tab moves between links and controls, Enter opens them. Tables can be sorted by the buttons in '
        + 'their headings.'),
    h('div.actions', h('button', { type: 'button', onclick: () => close() }, 'Close')),
]);

let isGoing = false;

function pressed(event) {
    const isTyping = event.target.closest?.('input, textarea, select, dialog');
    if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    const page = isGoing && offered.find((page) => page.key === event.key);
    isGoing = event.key === 'g' && !isGoing;
    if (page) location.hash = `#/${page.path}`;
    else if (event.key === '?') showKeys();
    else if (event.key === 'd') nextTheme();
    else if (event.key === '/') main.querySelector('input')?.focus();
    else return;
    event.preventDefault();
}

// MARK: Frame

function showTools() {
    const user = session.user();
    show(document.getElementById('tools'),
        user && h('span.user', data(user)),
        user && h('button.plain', { type: 'button', onclick: logOut }, icon('exit'), h('span', 'Sign out')),
        h('button.plain', { type: 'button', id: 'theme', onclick: nextTheme },
            icon('theme'), h('span', `Theme: ${applyTheme()}`)),
        h('button.plain', { type: 'button', onclick: showKeys }, icon('keyboard'), h('span', 'Keyboard')));
}

document.querySelector('.skip').onclick = (event) => {
    // The address is that of the page.
    event.preventDefault();
    main.focus();
};
session.onLogin(logIn);
showTools();
addEventListener('hashchange', () => { open(); main.focus({ preventScroll: true }); scrollTo(0, 0); });
addEventListener('keydown', pressed);
document.addEventListener('visibilitychange', () => view?.resume());
open();
