<script lang="ts">
  // The state of backups, and what the set-up still lacks.
  import Later from '../../components/common/Later.svelte';
  import { get } from '../../lib/api';
  import { language } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { isNewFleet } from '../../lib/newFleet';
  import { fleet } from '../../lib/state.svelte';
  import { toTheMinute } from '../../lib/time';
  import type { BackupStatus, Checklist } from '../../lib/types';
  import { forms } from './forms';
  import { checklistTexts } from './texts';
  import ToDo from './ToDo.svelte';
  /** The overview has it twice: above and below the fleet's state. In a fleet's first week, the set-up is in the upper one. */
  const { upper = false }: { upper?: boolean } = $props();
  const refresh = { since: () => fleet.rev.objects + fleet.rev.protected + fleet.nodes.length, gapMs: 2_000, everyMs: 60_000 };
  const checklist = new Live((signal) => get<Checklist>('/v1/checklist', undefined, { signal }), refresh);
  const backups = new Live((signal) => get<BackupStatus>('/v1/backup-status', undefined, { signal }), refresh);
  const texts = $derived(checklistTexts());
  const advice = $derived(checklist.value?.advice ?? []);
  const date = (time: string) => toTheMinute(time, language.lang);
  let opened = $state('');
  const onopen = (code: string) => (opened = code);
  const dialog = $derived(forms[opened]);
</script>

{#if upper}
  {#if advice.length}
    <section class="panel" data-set-up>
      <header><h2>{texts.toDo}</h2></header>
      <div class="body" data-advice><ToDo {advice} {onopen} /></div>
    </section>
  {/if}
{:else}
  <section class="panel">
    <header><h2>{texts.title}</h2></header>
    <dl class="body facts">
      <dt><a href="/backups">{texts.backups}</a></dt>
      <dd data-backups={backups.value?.state}>
        {#if backups.error}{texts.unknown}
        {:else if backups.value}
          {@const { state, last_at: last, due_at: due, nodes } = backups.value}
          <span class:failed={state === 'failing' || state === 'overdue'}>{texts.states[state]}</span>
          {#if last}· {texts.last(date(last))}{/if}
          {#if due && state === 'ok'}· {texts.next(date(due))}{/if}
          {#each nodes.filter((n) => n.error || n.missing) as n (n.node)}
            <p class="small muted">{n.node}: {n.error || texts.partial}</p>
          {/each}
        {/if}
      </dd>
      {#if advice.length && !isNewFleet(fleet.nodes)}
        <dt>{texts.toDo}</dt>
        <dd data-advice>
          <ToDo {advice} {onopen} />
        </dd>
      {/if}
    </dl>
  </section>
{/if}
{#if dialog}<Later load={dialog.load} done={!advice.some((a) => a.code === opened)} onclose={() => (opened = '')} />{/if}

<style>
  dd {
    overflow-wrap: anywhere;
  }
  .failed {
    color: var(--warn);
    font-weight: 650;
  }
</style>
