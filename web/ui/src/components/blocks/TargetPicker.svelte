<script lang="ts">
  // Chooses what to block by any part of its name or address. A pasted mail, log or column can name several things.
  import { tick, untrack } from 'svelte';
  import { hasSeveral, hitsIn, namedIn, type Pasted } from '../../lib/choices';
  import { asTarget, findTargets, hitIcons, isAddressAt, typedPrefix, type Hit, type Hits } from '../../lib/find';
  import { t } from '../../lib/i18n.svelte';
  import { looksLikePrefix, short, targetOf, visible } from '../../lib/text';
  import type { Target } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import SearchNote from '../layout/SearchNote.svelte';
  let { target = $bindable(), typed = $bindable(), label = '', title, hint, onseveral }: {
    target: Target | undefined; label?: string | undefined; title?: string; hint?: string; onseveral?: ((p: Pasted) => void) | undefined;
    /** The text in the field, while nothing is chosen. */
    typed?: string;
  } = $props();
  let q = $state(untrack(() => (target ? '' : label)));
  let hits = $state.raw<Hit[]>([]);
  let note = $state.raw<Hits['note']>();
  let at = $state(0);
  let busy = $state(false);
  /** The entries of a pasted text, if none of them can be blocked. */
  let nothing = $state<string[] | null>(null);
  let name = $state(untrack(() => label));
  let input: HTMLInputElement | undefined = $state();

  $effect(() => {
    const text = q.trim();
    typed = text;
    hits = []; // Enter must not choose a hit of the previous text
    note = undefined;
    if (!text) {
      busy = false;
      return;
    }
    nothing = null;
    const ctl = new AbortController();
    busy = true;
    const timer = setTimeout(async () => {
      try {
        ({ hits, note } = await findTargets(text, ctl.signal));
        if (!hits.length && !note) hits = await hitsIn(text, ctl.signal); // finds 192[.]0[.]2[.]7, or an address with a port
      } catch {
        if (!ctl.signal.aborted && looksLikePrefix(text)) hits = [typedPrefix(text)];
      }
      if (ctl.signal.aborted) return;
      at = hits[0]?.byLabel ? -1 : 0;
      busy = false;
    }, 100);
    return () => {
      clearTimeout(timer);
      ctl.abort();
    };
  });
  $effect(() => {
    if (!target) input?.focus();
  });
  let chosen: HTMLElement | undefined = $state();
  /** The field disappears with a choice, and the keys must still reach the dialog. */
  const keepFocus = () => void tick().then(() => chosen?.focus());
  function choose(h: Hit | undefined) {
    const subject = h && asTarget(h);
    if (!subject || !h) return;
    target = subject;
    name = h.name;
    q = '';
    keepFocus();
  }
  /** Looks up the VMs, accounts and addresses in a text. A single one that is surely meant is chosen at once; others are shown in a list. */
  async function read(text: string) {
    const found = await namedIn(text);
    const [first, ...more] = found.choices;
    if (!first) {
      nothing = found.unknown;
      return;
    }
    q = '';
    if (onseveral && (more.length || found.unknown.length || !first.on)) {
      onseveral(found);
      return;
    }
    target = first.target;
    name = first.name;
    keepFocus();
  }
  async function paste(e: ClipboardEvent) {
    const text = e.clipboardData?.getData('text') ?? '';
    if (!hasSeveral(text)) return;
    e.preventDefault();
    busy = true;
    try {
      if (await isAddressAt(text)) q = text.trim();
      else await read(text);
    } catch (e) {
      ui.fail(e);
    }
    busy = false;
  }
  function key(e: KeyboardEvent) {
    if (e.key === 'ArrowDown') at = Math.min(hits.length - 1, at + 1);
    else if (e.key === 'ArrowUp') at = Math.max(0, at - 1);
    else if (e.key === 'Enter') choose(hits[at]);
    else return;
    e.preventDefault();
  }
</script>

<div class="field pick">
  <label for="block-target">{title ?? t().block.target}</label>
  {#if target}
    {@const subject = targetOf(target)}
    <div class="chosen" tabindex="-1" bind:this={chosen} data-target={subject.id}>
      <Icon name={hitIcons[subject.kind]} label={t().targets[subject.kind]} /><span class="grow"><strong><Name text={name || short(subject.id)} /></strong>{#if name && name !== subject.id && short(subject.id) !== name}{' '}<span class="muted small"><Name text={subject.id} max={30} /></span>{/if} <span class="muted small">{t().targets[subject.kind]}</span></span>
      <button type="button" id="block-target" class="btn small" onclick={() => { target = undefined; name = ''; }}>{t().block.other}</button>
    </div>
  {:else}
    <input
      id="block-target" bind:this={input} bind:value={q} type="text" placeholder={hint ?? t().block.targetHint} autocomplete="off" spellcheck="false" maxlength="255" onkeydown={key} onpaste={(e) => void paste(e)}
      role="combobox" aria-expanded={hits.length > 0} aria-controls="target-hits" aria-autocomplete="list" aria-activedescendant={hits[at] ? `target-${at}` : undefined} />
    {#if q.trim()}
      <ul id="target-hits" role="listbox" aria-label={t().block.target} class="hits">
        {#if note}<SearchNote {note} />{/if}
        {#each hits as h, i (h.kind + h.id + i)}
          <li id="target-{i}" role="option" aria-selected={i === at} aria-disabled={!asTarget(h)} class:at={i === at}>
            <!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_static_element_interactions -->
            <div class="hit" onmousedown={(e) => e.preventDefault()} onclick={() => choose(h)} onmousemove={() => (at = i)}>
              <Icon name={hitIcons[h.kind]} /><span class="grow"><Name text={h.name} /> <span class="muted small">{t().targets[h.kind as 'vm']}</span></span><span class="muted small"><Name text={h.hint} max={50} /></span>{#if h.blocked}<span class="badge blocked">{t().vms.blocked}</span>{/if}
            </div>
          </li>
        {:else}{#if !note}<li role="option" aria-selected="false" aria-disabled="true" class="muted none">{busy ? t().common.loading : t().search.none}</li>{/if}{/each}
      </ul>
    {:else if busy}<p class="muted small" role="status">{t().common.loading}</p>
    {:else if nothing}<p class="notice warn" role="status"><Icon name="search" /><span>{t().block.nothing} <bdi>{nothing.slice(0, 30).map((u) => visible(u, 40)).join(', ')}</bdi></span></p>
    {/if}
  {/if}
</div>

<style>
  .chosen { display: flex; gap: 9px; align-items: center; min-height: 38px; padding: 4px 6px 4px 12px; border: 1px solid var(--line-strong); border-radius: 6px; background: var(--bg); }
  .hits { border: 1px solid var(--line); border-radius: 6px; max-height: 240px; overflow-y: auto; padding: 4px; }
  .hit > .grow { flex: 1 1 auto; max-width: calc(100% - 30px); }
  .hit { display: flex; flex-wrap: wrap; gap: 0 9px; align-items: center; padding: 7px 9px; cursor: pointer; }
  li { border-radius: 5px; }
  li.at { background: var(--accent-soft); }
  [aria-disabled='true'] .hit { cursor: not-allowed; }
  .none { padding: 8px; }
</style>
