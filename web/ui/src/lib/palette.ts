import type { BlockForm } from './blockForm';
import { findTargets, asTarget } from './find';
import { t } from './i18n.svelte';
import type { IconName } from './icons';
import { mayVisit, places, title } from './pages';
import { recipes, type Recipe } from './recipes';
import { router } from './router.svelte';
import { fleet } from './state.svelte';
import { parseTime } from './typedTime.svelte';
import { ui } from './ui.svelte';

/** A page or an action that the search field lists above the hits. */
export interface Command {
  icon: IconName;
  name: string;
  hint: string;
  run: () => void;
}

const verbs = ['block', 'заблокировать'];
/** Words that people type for each recipe. */
const words: Record<string, string[]> = { mail: ['mail', 'spam', 'почта'], abuse: ['abuse'], unpaid: ['unpaid'], attack: ['attack', 'атака'] };

/** Splits "guest3 mail 1d" into a recipe and the other words: a name, and perhaps a time. */
function readOrder(text: string): { recipe: Recipe | undefined; rest: string[] } {
  const all = text.split(/\s+/).filter(Boolean);
  const meant = all.map((word, i) => (i > 0 ? recipes().find((r) => words[r.id]?.includes(word.toLowerCase())) : undefined));
  const at = meant.findLastIndex(Boolean);
  return { recipe: meant[at], rest: all.filter((_, i) => i !== at) };
}

/** Splits words into a name and the longest time at their end. "2 days" and "until friday" end a block; other times start it. */
async function splitTime(all: string[]): Promise<{ name: string; times?: Partial<BlockForm> }> {
  for (let i = 1; i < all.length; i++) {
    const typed = all.slice(i).join(' ');
    const text = typed.replace(/^(for|until|на|до) /i, '');
    const { at, duration } = await parseTime(text);
    if (at) return { name: all.slice(0, i).join(' '), times: duration || text !== typed ? { end: text } : { start: text } };
  }
  return { name: all.join(' ') };
}

/** Opens the block dialog for the best match of a name, filled in. */
async function order(text: string): Promise<void> {
  const { recipe, rest } = readOrder(text);
  try {
    let { name, times } = await splitTime(rest);
    let found = await findTargets(name);
    if (name !== rest[0] && (found.note || !found.hits.length)) { // perhaps a time that was not understood: the dialog will say so
      times = { start: rest.slice(1).join(' ') };
      name = rest[0]!;
      found = await findTargets(name);
    }
    const [hit] = found.hits;
    const fill = { ...recipe?.fill, ...(times && { start: '' }), ...times }; // a typed end counts from now, whatever the recipe says
    if (hit?.byLabel) ui.openBlock(undefined, name, fill); // the dialog lists the hits, and a person chooses
    else ui.openBlock((hit && asTarget(hit)) ?? undefined, hit?.name, fill);
  } catch (e) {
    ui.fail(e);
  }
}

/** The pages and actions that fit a text. */
export function commandsFor(text: string): Command[] {
  const q = text.trim().toLowerCase();
  if (!q) return [];
  const [verb = '', ...rest] = q.split(/\s+/);
  const out: Command[] = [];
  if (verb.length > 1 && verbs.some((v) => v.startsWith(verb)) && fleet.sees(fleet.blockScope)) {
    const what = text.trim().slice(verb.length).trim();
    const { recipe, rest: subject } = readOrder(what);
    const name = `${t().block.open} ${subject.join(' ')}`.trim();
    const hint = recipe?.namesStart && subject.length > 1 ? t().reasons[recipe.id] : recipe?.name; // a typed time replaces its start
    out.push({ icon: 'ban', name, hint: hint ?? '', run: () => (rest.length ? void order(what) : ui.openBlock()) });
  }
  if (rest.length) return out;
  const pages = places.filter((p) => mayVisit(p.scope) && title(p.nav).toLowerCase().startsWith(q));
  return [...out, ...pages.map((p): Command => ({ icon: p.icon, name: title(p.nav), hint: t().search.page, run: () => router.go(p.to) }))];
}
