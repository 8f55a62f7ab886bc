<script lang="ts">
  // The search field finds pages, objects and actions, such as "block guest3 mail 1d". If the user pastes a mail, a log or a column, all VMs, accounts and addresses in it can be blocked together.
  import { t } from '../../lib/i18n.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { hasSeveral, hitsIn, namedIn } from '../../lib/choices';
  import { serviceHref } from '../../lib/services';
  import { find, hitIcons, isAddressAt, type Hit, type Hits } from '../../lib/find';
  import { commandsFor, type Command } from '../../lib/palette';
  import { fleet } from '../../lib/state.svelte';
  import { explainError, ui } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  import SearchNote from './SearchNote.svelte';

  let q = $state('');
  let hits = $state.raw<Hit[]>([]);
  let note = $state.raw<Hits['note']>();
  const commands = $derived(commandsFor(q));
  let open = $state(false);
  let at = $state(0);
  let busy = $state(false);
  let entered = false; // Enter was pressed before the hits came
  let input: HTMLInputElement;
  let box: HTMLDivElement;

  $effect(() => {
    const text = q.trim();
    hits = []; // Enter must not open a hit of the previous text
    note = undefined;
    entered = false;
    if (!text) {
      busy = false;
      return;
    }
    const ctl = new AbortController();
    busy = true;
    const timer = setTimeout(async () => {
      try {
        ({ hits, note } = await find(text, ctl.signal));
        if (!hits.length && !note) hits = await hitsIn(text, ctl.signal); // finds 192[.]0[.]2[.]7, or an address with a port
      } catch (e) {
        if (!ctl.signal.aborted) note = { text: explainError(e).title, bad: true };
      }
      if (ctl.signal.aborted) return;
      at = 0;
      busy = false;
      if (entered && open) pick(0);
    }, 120);
    return () => {
      clearTimeout(timer);
      ctl.abort();
    };
  });

  /** Runs the i-th entry of the list: a command or, after those, a hit. */
  function pick(i: number) {
    const command = commands[i];
    if (command) run(command);
    else if (hits.length || !note) choose(hits[i - commands.length]);
  }
  function run(c: Command) {
    open = false;
    q = '';
    input.blur();
    c.run();
  }
  function choose(h: Hit | undefined) {
    const to = h ? hitHref(h) : href('vms') + '?search=' + encodeURIComponent(q.trim());
    open = false;
    q = '';
    input.blur();
    router.go(to);
  }
  async function paste(e: ClipboardEvent) {
    const text = e.clipboardData?.getData('text') ?? '';
    if (!hasSeveral(text.trim()) || !fleet.sees(fleet.blockScope)) return;
    if (!/[\r\n\t,;]/.test(text.trim()) && text.length < 60) return; // a name with a space
    e.preventDefault();
    try {
      if (await isAddressAt(text)) {
        q = text.trim();
        open = true;
        return;
      }
      const found = await namedIn(text);
      if (!found.choices.length) return ui.say(t().block.nothing, 'bad');
      open = false;
      ui.openSeveral(found);
    } catch (e) {
      ui.fail(e);
    }
  }
  function hitHref(h: Hit): string {
    switch (h.kind) {
      case 'vm': return href('vms', h.id);
      case 'node': return href('nodes', h.id);
      case 'list': return href('lists', h.id);
      case 'account': return href('accounts', h.id);
      case 'service': return serviceHref(h.service ?? '', h.id);
      case 'past': return h.id ? href('accounts', h.id) : href('vms') + '?search=' + encodeURIComponent(h.name);
      case 'block': return href('blacklist', h.id);
      default: return '/blacklist?state=all&search=' + encodeURIComponent(h.id);
    }
  }
  function key(e: KeyboardEvent) {
    if (e.key === 'ArrowDown') at = Math.min(commands.length + hits.length - 1, at + 1);
    else if (e.key === 'ArrowUp') at = Math.max(0, at - 1);
    else if (e.key === 'Enter' && busy && !commands[at]) entered = true;
    else if (e.key === 'Enter') pick(at);
    else if (e.key === 'Escape') { open = false; input.blur(); }
    else return;
    e.preventDefault();
  }
</script>

<div class="search" bind:this={box} onfocusout={(e) => { if (!box.contains(e.relatedTarget as Node | null)) open = false; }}>
  <Icon name="search" />
  <input
    bind:this={input} bind:value={q} id="search" type="search" placeholder={fleet.isSupport ? t().search.label : t().search.placeholder} aria-label={t().search.label} autocomplete="off" spellcheck="false" maxlength="255"
    role="combobox" aria-expanded={open && q.trim() !== ''} aria-controls="search-hits" aria-autocomplete="list" aria-activedescendant={open && at < commands.length + hits.length ? `hit-${at}` : undefined}
    onfocus={() => (open = true)} oninput={() => (open = true)} onkeydown={key} onpaste={(e) => void paste(e)} />
  <kbd aria-hidden="true">/</kbd>
  <ul id="search-hits" role="listbox" aria-label={t().search.label} class="hits" hidden={!open || !q.trim()}>
    {#each commands as c, i (c.name)}
      <li id="hit-{i}" role="option" aria-selected={i === at} class:at={i === at}>
        <!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_static_element_interactions -->
        <div class="hit" onmousedown={(e) => e.preventDefault()} onclick={() => run(c)} onmousemove={() => (at = i)}><Icon name={c.icon} /><span class="grow"><Name text={c.name} /></span><span class="muted small">{c.hint}</span></div>
      </li>
    {/each}
    {#if note && !commands.length}<SearchNote {note} />{/if}
    {#each hits as h, n (h.kind + h.id + n)}
      {@const i = n + commands.length}
      <li id="hit-{i}" role="option" aria-selected={i === at} class:at={i === at}>
        <!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_static_element_interactions -->
        <div class="hit" onmousedown={(e) => e.preventDefault()} onclick={() => choose(h)} onmousemove={() => (at = i)}>
          <Icon name={hitIcons[h.kind]} /><span class="grow"><Name text={h.name} /></span><span class="muted small"><Name text={h.hint} max={50} /></span>
          {#if h.blocked}<span class="badge blocked">{t().vms.blocked}</span>{/if}
        </div>
      </li>
    {:else}
      {#if !commands.length && !note}<li role="option" aria-selected="false" aria-disabled="true" class="none muted">{busy ? t().common.loading : t().search.none}</li>{/if}
    {/each}
  </ul>
</div>

<style>
  .search { position: relative; flex: 1 1 200px; max-width: 420px; min-width: 0; }
  .search > :global(.icon) { position: absolute; left: 10px; top: 50%; margin-top: -8px; color: var(--muted); pointer-events: none; }
  input { padding-left: 34px; padding-right: 30px; }
  kbd { position: absolute; right: 9px; top: 50%; transform: translateY(-50%); font: .8rem var(--mono); color: var(--muted); border: 1px solid var(--line); border-radius: 4px; padding: 0 5px; }
  .hits { position: absolute; z-index: 40; top: calc(100% + 6px); left: 0; width: max(100%, min(480px, 94vw)); max-height: 70vh; overflow-y: auto; padding: 5px; background: var(--surface); border: 1px solid var(--line); border-radius: var(--radius); box-shadow: var(--shadow); }
  .hit > .grow { flex: 1 1 auto; max-width: calc(100% - 30px); }
  .hit { display: flex; flex-wrap: wrap; gap: 0 9px; align-items: center; padding: 7px 9px; cursor: pointer; }
  li { border-radius: 6px; }
  li.at { background: var(--accent-soft); }
  .none { padding: 9px; }
  @media (max-width: 640px) { kbd { display: none; } input { padding-right: 6px; } .hits { position: fixed; left: 8px; right: 8px; width: auto; top: calc(var(--head) + 4px); } }
</style>
