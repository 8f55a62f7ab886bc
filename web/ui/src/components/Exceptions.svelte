<script lang="ts">
  // Exceptions from blocks on all VMs, each with the button that ends it. Without exceptions, nothing is shown.
  import { orNull } from '../lib/account';
  import { get, path, send } from '../lib/api';
  import { language, t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { effectOf } from '../lib/restriction';
  import { fleet } from '../lib/state.svelte';
  import { toTheMinute } from '../lib/time';
  import type { Block, Exception, ExceptionList, Target } from '../lib/types';
  import { who } from '../lib/who';
  import Ask from './Ask.svelte';
  import Do from './Do.svelte';
  import Name from './Name.svelte';
  import Problem from './Problem.svelte';
  import TargetName from './TargetName.svelte';
  let { only = () => true }: { only?: (e: Exception) => boolean } = $props();
  const texts = $derived(t().allVMs);
  const live = new Live(async (signal) => {
    const { items } = await get<ExceptionList>('/v1/exceptions', undefined, { signal });
    const ids = fleet.sees('viewer') ? [...new Set(items.map((e) => e.block))] : [];
    return { items, blocks: await Promise.all(ids.map((id) => get<Block>(path('blocks', id), undefined, { signal }).catch(orNull))) };
  }, { since: () => fleet.rev.objects + fleet.rev.blocks, gapMs: 2_000 });
  const items = $derived(live.value?.items.filter(only) ?? []);
  let maxLines = $state(100);
  let ending = $state<Exception | null>(null);
  const targetOf = (e: Exception): Target => (e.vm ? { vm: e.vm } : e.account ? { account: e.account } : { prefix: e.remote ?? '' });
  const end = (key: string) => send('DELETE', path('exceptions', ending?.id ?? ''), undefined, { key }).then(() => live.soon());
</script>

{#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
{#if items.length}
  <section class="panel" data-exceptions={items.length}>
    <header><h2>{texts.exceptions}</h2></header>
    <ul>
      {#each items.slice(0, maxLines) as e (e.id)}
        {@const block = live.value?.blocks.find((b) => b?.id === e.block)}
        <li class="row">
          <div class="grow">
            <p><TargetName target={targetOf(e)} name={fleet.vms.get(e.vm ?? '')?.name} />{texts.exempt(block ? effectOf(block) : texts.title)}</p>
            <p class="small muted">
              {#if e.ends_at}{texts.until(toTheMinute(e.ends_at, language.lang))}{/if}
              {t().verdict.setBy(who(e.actor))} {#if e.note}<q><Name text={e.note} /></q>{/if}
            </p>
          </div>
          <Do onclick={() => (ending = e)}>{texts.end}</Do>
        </li>
      {/each}
      {#if items.length > maxLines}<li><button type="button" class="btn small" onclick={() => (maxLines += 100)}>{t().common.more}</button></li>{/if}
    </ul>
  </section>
{/if}
{#if ending}
  <Ask title={texts.end} word={texts.end} scope="operator" run={end} onclose={() => (ending = null)}>
    <p>{ending.account ? texts.endAccount : ending.vm ? texts.endVM : texts.endRemote}</p>
  </Ask>
{/if}

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
  .grow { flex-basis: 220px; }
</style>
