<script lang="ts">
  // The bans and exemptions of an address or a network that staff have searched for.
  import Ask from '../../components/forms/Ask.svelte';
  import BlockState from '../../components/blocks/BlockState.svelte';
  import Do from '../../components/forms/Do.svelte';
  import More from '../../components/tables/More.svelte';
  import Name from '../../components/common/Name.svelte';
  import NoteField from '../../components/forms/NoteField.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get, path, send } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { Paged } from '../../lib/paged.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { nameOf, oneLine, short } from '../../lib/text';
  import type { Block, LiftedBans, Preview, SearchResult } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { who } from '../../lib/who';
  import AddExemption from './AddExemption.svelte';
  import BlockLinks from './BlockLinks.svelte';
  import ExemptionList from './ExemptionList.svelte';
  import Unbroken from '../../components/common/Unbroken.svelte';
  import { exemptionTexts } from './texts';
  let { search }: { search: string } = $props();
  const texts = $derived(exemptionTexts().bans);
  // The server decides whether the text is an address, and whether a VM has it.
  const found = new Live((signal) => get<SearchResult>('/v1/search', { q: search, limit: 1 }, { signal }), {
    of: () => search,
    since: () => fleet.rev.reset,
  });
  const address = $derived(found.value?.addresses[0]);
  const prefix = $derived(address?.prefix ?? '');
  const outside = $derived(!address?.vms.length);
  const oneAddress = $derived(!short(prefix).includes('/'));
  const bans = new Paged<Block>('/v1/blocks', 10, () => (prefix ? fleet.rev.blocks + fleet.rev.bans : 0));
  $effect(() => {
    if (prefix) void bans.load({ bans: prefix });
  });
  let lifting = $state.raw<LiftedBans>();
  let note = $state('');

  async function ask() {
    note = '';
    try {
      lifting = (await send<Preview>('DELETE', '/v1/bans', undefined, { query: { within: prefix, dry_run: true } })).would.bans;
    } catch (e) {
      ui.fail(e);
    }
  }

  async function lift(key: string) {
    const lifted = await send<LiftedBans>('DELETE', '/v1/bans', undefined, { key, query: { within: prefix, note } });
    // Kernels apply changes in order, so the receipts of the last ban stand for all.
    const blocks = await Promise.all(lifted.blocks.slice(-1).map((id) => get<Block>(path('blocks', id))));
    ui.showOutcome({ blocks, subject: { target: { prefix: short(prefix) } }, remaining: lifted.remaining.map((b) => b.id) });
  }
</script>

{#if found.error ?? bans.error}
  <Problem error={found.error ?? bans.error} />
{:else if prefix && bans.loaded}
  {#if outside || bans.items.length}
    <section class="panel" data-bans={bans.items.length}>
      <header>
        <h2><Unbroken text={texts.title(short(prefix))} /></h2>
        {#if outside && (oneAddress || !fleet.isSupport)}<AddExemption subject={{ prefix }} duration="30m" text={texts.allow} letsIn />{/if}
        {#if bans.items.length}<Do onclick={ask}>{texts.lift}</Do>{/if}
      </header>
      <ul class="body stack">
        {#each bans.items as b (b.id)}
          <li class="row">
            <a class="mono" href={href('blacklist', b.id)}><Unbroken text={nameOf(b)} /></a>
            <BlockState block={b} />
            <span class="small muted"><Name text={[who(b.actor), oneLine(b.note ?? '')].filter(Boolean).join(' · ')} /></span>
          </li>
        {:else}<li class="muted">{texts.none}</li>{/each}
      </ul>
      {#if bans.next}<More list={bans} />{/if}
    </section>
  {/if}
  <ExemptionList of={{ prefix }} />
{/if}
{#if lifting}
  <Ask title={texts.lift} word={texts.lift} scope="operator" run={lift} onclose={() => (lifting = undefined)}>
    <p>{texts.liftAsk(lifting.blocks.length, short(prefix))}</p>
    {#if lifting.remaining.length}<p class="notice warn">
        <BlockLinks label={exemptionTexts().stillApplies} ids={lifting.remaining.map((b) => b.id)} />
      </p>{/if}
    <NoteField bind:value={note} />
  </Ask>
{/if}
