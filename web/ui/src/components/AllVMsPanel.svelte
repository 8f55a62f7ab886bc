<script lang="ts">
  // What the blocks on all VMs mean for one VM, with the buttons that make and end its exceptions.
  import { path, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { effectOf } from '../lib/restriction';
  import { href } from '../lib/router.svelte';
  import { visible } from '../lib/text';
  import type { BlockOnAll, Exception } from '../lib/types';
  import { who } from '../lib/who';
  import Ask from './Ask.svelte';
  import Do from './Do.svelte';
  import Name from './Name.svelte';
  import Time from './Time.svelte';
  let { vm, blocks, onchange }: { vm: string; blocks: BlockOnAll[]; onchange: () => void } = $props();
  let opening = $state<BlockOnAll | null>(null);
  let ending = $state<Exception | null>(null);
  let note = $state('');
  let duration = $state('');
  async function open(key: string) {
    await send('POST', '/v1/exceptions', { block: opening?.block, vm, ...(note ? { note } : {}), ...(duration ? { duration } : {}) }, { key });
    onchange();
  }
  async function end(key: string) {
    await send('DELETE', path('exceptions', ending?.id ?? ''), undefined, { key });
    onchange();
  }
</script>

<section class="panel" data-all-vms>
  <header><h2>{t().allVMs.title}</h2></header>
  <ul>
    {#each blocks as b (b.block)}
      <li class="row">
        <a href={href('blacklist', b.block)}>{b.block}</a>
        <span class="grow">
          {(b.applies ? t().allVMs.asForAll : t().allVMs.exempt)(effectOf(b.effect))}
          {#if b.not_in_force}<span class="warn">· {t().restriction.notYet}: <bdi>{visible(b.not_in_force, 200)}</bdi></span>{/if}
        </span>
        {#if b.applies}<Do onclick={() => (opening = b)}>{t().allVMs.open}</Do>{/if}
      </li>
      {#each b.exceptions as e (e.id)}
        <li class="row small">
          <span class="grow">
            {#if e.account}{t().targets.account} <Name text={e.account} /> · {/if}<Name text={who(e.actor)} />
            {#if e.note} · <Name text={e.note} />{/if}{#if e.ends_at} · {t().blocks.until} <Time at={e.ends_at} />{/if}
          </span>
          <Do onclick={() => (ending = e)}>{t().allVMs.end}</Do>
        </li>
      {/each}
    {/each}
  </ul>
</section>
{#if opening}
  <Ask title={t().allVMs.open} word={t().allVMs.open} scope="operator" run={open} onclose={() => (opening = null)}>
    <p>{t().allVMs.openMore(effectOf(opening.effect))}</p>
    <div class="field"><label for="x-note">{t().block.note}</label><input id="x-note" maxlength="1024" bind:value={note} /></div>
    <div class="field">
      <label for="x-for">{t().allVMs.howLong}</label>
      <select id="x-for" bind:value={duration}>
        {#each Object.entries(t().allVMs.durations) as [value, text] (value)}<option {value}>{text}</option>{/each}
      </select>
    </div>
  </Ask>
{/if}
{#if ending}
  <Ask title={t().allVMs.end} word={t().allVMs.end} scope="operator" run={end} onclose={() => (ending = null)}>
    <p>{ending.account ? t().allVMs.endAccount : t().allVMs.endVM}</p>
  </Ask>
{/if}

<style>
  li { padding: 7px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
