<script lang="ts">
  // What the fleet does without asking: it recognizes reinstalled VMs, and makes upgrades final.
  import { get, send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { Live } from '../lib/live.svelte';
  import { fleet } from '../lib/state.svelte';
  import { briefDuration } from '../lib/time';
  import type { Successors, Upgrade } from '../lib/types';
  import Ask from './Ask.svelte';
  import Do from './Do.svelte';
  import Problem from './Problem.svelte';
  const live = new Live(async (signal) => {
    const [successors, upgrade] = await Promise.all([
      get<Successors>('/v1/successors', undefined, { signal }),
      get<Upgrade>('/v1/upgrade', undefined, { signal }),
    ]);
    return { follow: successors.follow, after: briefDuration(upgrade.finish_after) };
  }, { since: () => fleet.rev.objects });
  const texts = $derived(t().successors);
  let follow = $state<string[] | null>(null);
  let after = $state<string | null>(null);
  const put = (path: string, body: unknown) => (key: string) => send('PUT', path, body, { key }).then(() => live.soon());
</script>

<section class="panel" data-automatic>
  <header><h2>{t().settings.automatic}</h2></header>
  <div class="body stack">
    {#if live.error}<Problem error={live.error} />{/if}
    {#if live.value}
      {@const now = live.value}
      <div class="row">
        <span class="grow">{texts.follow}: <strong>{now.follow.map((f) => texts.same[f]).join(', ') || t().common.never}</strong></span>
        <Do scope="admin" label={`${t().blocks.times}: ${texts.follow}`} onclick={() => (follow = [...now.follow])}>{t().blocks.times}</Do>
      </div>
      <div class="row">
        <span class="grow">{t().upgrade.after}: <strong>{now.after}</strong></span>
        <Do scope="admin" label={`${t().blocks.times}: ${t().upgrade.after}`} onclick={() => (after = now.after)}>{t().blocks.times}</Do>
      </div>
    {/if}
  </div>
</section>
{#if follow}
  <Ask title={texts.follow} word={t().common.save} run={put('/v1/successors', { follow })} onclose={() => (follow = null)}>
    <p>{texts.followMore}</p>
    {#each Object.entries(texts.same) as [value, text] (value)}<label class="check"><input type="checkbox" {value} bind:group={follow} />{text}</label>{/each}
  </Ask>
{/if}
{#if after !== null}
  <Ask title={t().upgrade.after} word={t().common.save} run={put('/v1/upgrade', { finish_after: after.trim() })} onclose={() => (after = null)}>
    <div class="field"><label for="u-after">{t().upgrade.afterHint}</label><input id="u-after" type="text" maxlength="32" required bind:value={after} /></div>
  </Ask>
{/if}
