// Hooks that load what a view shows, and keep it up to date.
import { useContext, useEffect, useRef, useState } from "./htm-preact.js";
import { Problem, SessionContext } from "./requests.js";

const RETRY_MS = 2000;
const REST_FACTOR = 5; // After a slow answer, the page waits so many times as long.
const ANSWERS_KEPT = 50;

/** The last answers, so that Back shows a view at once. @type {Map<string, any>} */
const answers = new Map();

/** @param {string} key @param {unknown} value */
function keep(key, value) {
  answers.delete(key);
  if (value !== undefined) answers.set(key, value);
  if (answers.size > ANSWERS_KEPT) answers.delete(answers.keys().next().value ?? "");
}

/**
 * @template T
 * @typedef {object} Loaded
 * @property {T} [value] The last answer. It stays while a problem may pass.
 * @property {Problem} [problem]
 * @property {() => void} reload
 */

/**
 * @template T
 * @param {string} key Names what is loaded.
 * @param {(session: import("./requests.js").Session) => Promise<T>} load
 * @param {number} [everyMs] Without it, this loads again only after a temporary problem.
 * @returns {Loaded<T>}
 */
export function useLoaded(key, load, everyMs = Infinity) {
  const session = useContext(SessionContext);
  const [round, setRound] = useState(0);
  const [last, setLast] = useState(
    /** @type {{key?: string, value?: T, problem?: Problem}} */ ({}),
  );
  const shown = useRef(/** @type {T | undefined} */ (undefined));
  shown.current = last.key === key ? last.value : answers.get(key);
  useEffect(() => {
    let ended = false;
    let timer = 0;
    /** @param {number} ms */
    const lookAfter = (ms) => {
      if (ms < Infinity)
        timer = window.setTimeout(() => (document.hidden ? lookAfter(500) : look()), ms);
    };
    const look = async () => {
      const began = performance.now();
      /** @type {{value?: T, problem?: Problem}} */
      const news = await load(session).then(
        (value) => ({ value }),
        (error) => ({ problem: Problem.of(error) }),
      );
      if (ended) return;
      const mayPass = news.problem?.final === false;
      if (mayPass) news.value = shown.current;
      keep(key, news.value);
      setLast({ key, ...news });
      lookAfter(mayPass ? RETRY_MS : Math.max(everyMs, REST_FACTOR * (performance.now() - began)));
    };
    look();
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [key, session, round, everyMs]);
  const reload = () => setRound((old) => old + 1);
  return { value: shown.current, problem: last.key === key ? last.problem : undefined, reload };
}

/**
 * @template T
 * @typedef {object} Page
 * @property {T[]} items
 * @property {string[]} [errors] Why the items may be incomplete.
 * @property {(() => Promise<Page<T>>) | null} [next]
 */

/**
 * @template T
 * @typedef {Loaded<Page<T> & {pages: number}> & {more: () => void}} Pages
 */

/**
 * Loads a list of which the user can ask for more.
 * @template T
 * @param {string} key
 * @param {(session: import("./requests.js").Session) => Promise<Page<T>>} first
 * @param {number} [everyMs]
 * @returns {Pages<T>}
 */
export function usePages(key, first, everyMs) {
  const wanted = useRef(/** @type {number} */ (answers.get(key)?.pages ?? 1));
  const loaded = useLoaded(
    key,
    async (session) => {
      const all = { errors: [], ...(await first(session)), pages: 1 };
      for (; all.next && all.pages < wanted.current; ++all.pages) {
        const { items, errors = [], next } = await all.next();
        Object.assign(all, {
          items: [...all.items, ...items],
          errors: [...all.errors, ...errors],
          next,
        });
      }
      return all;
    },
    everyMs,
  );
  const more = () => {
    wanted.current = (loaded.value?.pages ?? 0) + 1;
    loaded.reload();
  };
  return { ...loaded, more };
}
