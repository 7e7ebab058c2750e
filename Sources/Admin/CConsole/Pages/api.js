// Requests to the REST interface of this node. Credentials are held in memory only; a session token outlives a reload.

// One proxy may serve several clusters below different paths.
const storageKey = `dmq.session.${location.pathname}`;
let session = null;
try { session = JSON.parse(sessionStorage.getItem(storageKey)); } catch { /* Not ours. */ }
let authorization = session && `Session ${session.token}`;
let askForLogin = null;
let login = null;

export const user = () => session && (session.user ?? 'token');

// Registers the function that shows the login; its promise resolves once the user is signed in.
export function onLogin(show) { askForLogin = show; }

async function beginSession(credentials) {
    session = await send('POST', '/api/v1/login', undefined, undefined, credentials);
    sessionStorage.setItem(storageKey, JSON.stringify(session));
    // Behind a load balancer the other nodes accept the credentials, but not this node's token.
    authorization = credentials;
}

function forgetSession() {
    [session, authorization] = [null, null];
    sessionStorage.removeItem(storageKey);
}

export function signIn(name, password) {
    const text = new TextEncoder().encode(`${name}:${password}`);
    return beginSession('Basic ' + btoa(String.fromCharCode(...text)));
}

export const signInWithToken = (token) => beginSession('Bearer ' + token);

export async function signOut() {
    const credentials = `Session ${session?.token}`;
    forgetSession();
    try {
        await send('DELETE', '/api/v1/login', undefined, undefined, credentials);
    } catch { /* The token is forgotten here, and expires on the node. */ }
}

export class Refusal extends Error {
    constructor(status, code, message, hint, details = {}) {
        super(message);
        this.status = status;
        this.code = code;
        this.hint = hint;
        this.details = details;
    }
}

// Some producers set timestamps in nanoseconds, which a number rounds. An export needs their digits.
function parse(text) {
    if (!/"timestamp":\d{16}/.test(text)) return JSON.parse(text);
    return JSON.parse(text, function (key, value, context) {
        if (key === 'timestamp') this.timestampDigits = context?.source;
        return value;
    });
}

async function send(method, path, body, signal, credentials = authorization) {
    // The node answers scripts with a challenge for which browsers have no dialog of their own.
    const headers = { 'X-Requested-With': 'dmq-console' };
    if (credentials) headers.Authorization = credentials;
    let response;
    try {
        // Relative to the page, which a proxy may serve below a path.
        response = await fetch(`.${path}`, {
            method, headers, signal, cache: 'no-store',
            body: body === undefined ? undefined : JSON.stringify(body),
        });
    } catch (error) {
        if (error.name === 'AbortError') throw error;
        throw new Refusal(0, 'unreachable', 'The broker does not respond.',
            'Check that it is running, or open the console of another broker. The page keeps trying.');
    }
    if (response.ok) return parse(await response.text());
    let told = {};
    try { told = await response.json(); } catch { /* A proxy may answer with another type. */ }
    throw new Refusal(response.status, told.error ?? 'unknown',
        told.message ?? `The answer has status ${response.status}.`, told.hint ?? '', told);
}

// Sends a request, after a login if the node asks for one. Several requests wait for the same login.
export async function call(method, path, body, signal) {
    while (true) {
        const used = authorization;
        try {
            return await send(method, path, body, signal);
        } catch (error) {
            if (error.status !== 401 || !askForLogin) throw error;
            if (authorization && used !== authorization) continue;
            forgetSession();
            login ??= askForLogin(used ? error : null).finally(() => { login = null; });
            await login;
            if (signal?.aborted) throw error;
        }
    }
}

export const get = (path, signal) => call('GET', path, undefined, signal);
export const post = (path, body) => call('POST', path, body);

// Builds a path: api`/api/v1/groups/${name}` encodes the name.
export const api = (parts, ...values) =>
    parts.reduce((path, part, index) => path + encodeURIComponent(values[index - 1]) + part);

export function query(parameters) {
    const given = Object.entries(parameters).filter(([, value]) => value != null && value !== '');
    return given.length ? '?' + new URLSearchParams(given) : '';
}
