<script lang="ts">
  // The backup schedule, and each voter's last backup or error.
  import Ask from '../../components/forms/Ask.svelte';
  import Copy from '../../components/common/Copy.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import Time from '../../components/common/Time.svelte';
  import { get, send } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { bytes } from '../../lib/text';
  import type { BackupStatus } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { checklistTexts } from '../checklist/texts';
  import DownloadDialog from './DownloadDialog.svelte';
  import ScheduleDialog from './ScheduleDialog.svelte';
  import { backupTexts } from './texts';
  const texts = $derived(backupTexts());
  const refresh = { since: () => fleet.rev.objects, everyMs: 30_000 }; // a backup becomes overdue without an event
  const live = new Live((signal) => get<BackupStatus>('/v1/backup-status', undefined, { signal }), refresh);
  const status = $derived(live.value);
  const looks = { off: 'warn', pending: 'pending', ok: 'ok', failing: 'bad', overdue: 'bad' };
  let dialog = $state<'' | 'schedule' | 'stop' | 'download' | 'now'>('');
  const onclose = () => (dialog = '');
  const revision = $derived(status?.revision ?? 0);
  const stop = (key: string) =>
    send('PUT', '/v1/backup-schedule', { ...status?.schedule, off: true }, { key, revision, create: !revision });
  const backUp = (key: string) => send('POST', '/v1/backup-schedule/run', undefined, { key }).then(() => ui.say(texts.requested));
  const isOn = $derived(status?.state !== 'off');
</script>

<div class="page">
  <div class="title">
    <h1>
      {checklistTexts().backups}
      {#if status}<span class="badge {looks[status.state]}">{checklistTexts().states[status.state]}</span>{/if}
    </h1>
    {#if status}
      {#if isOn}<Do scope="admin" onclick={() => (dialog = 'now')}>{texts.now}</Do>{/if}
      <Do scope="admin" onclick={() => (dialog = 'download')}>{texts.download}</Do>
      {#if isOn}<Do scope="admin" onclick={() => (dialog = 'stop')}>{texts.stop}</Do>{/if}
      <Do scope="admin" look="main" onclick={() => (dialog = 'schedule')}>{isOn ? texts.edit : texts.schedule}</Do>
    {/if}
  </div>
  {#if fleet.status && !fleet.status.quorum && fleet.sees('admin')}
    <p class="notice warn">{texts.withoutQuorum}</p>
    <Copy text="palisade backup --out /root/fleet.age --passphrase-file /root/backup.pass" />
  {/if}
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !status}<Loading />{/if}
  {#if status?.schedule && isOn}
    {@const { every, at, keep, folder, recipients, max_percent: percent } = status.schedule}
    <div class="panel">
      <dl class="facts body">
        <dt>{texts.last}</dt>
        <dd><Time at={status.last_at} relative /></dd>
        {#if status.due_at}<dt>{texts.next}</dt>
          <dd><Time at={status.due_at} /></dd>{/if}
        {#if every}<dt>{texts.every}</dt>
          <dd>{every}</dd>{/if}
        {#if at}<dt>{texts.at}</dt>
          <dd>{at}</dd>{/if}
        {#if keep}<dt>{texts.keep}</dt>
          <dd>{texts.perNode(keep)}</dd>{/if}
        {#if percent}<dt>{texts.maxPercent}</dt>
          <dd>{percent}</dd>{/if}
        {#if folder}<dt>{texts.folder}</dt>
          <dd><Name text={folder} max={200} mono /></dd>{/if}
        <dt>{texts.yourKeys}</dt>
        <dd data-keys={recipients.length}>
          {#each recipients as key, i (i)}<p><Name text={key} max={70} mono /></p>{:else}<span class="warn">{texts.noKey}</span>{/each}
        </dd>
      </dl>
    </div>
  {:else if status}
    <p>{texts.setUp}</p>
  {/if}
  {#if status?.nodes.length}
    <div class="panel scroll">
      <table class="cards">
        <thead><tr><th>{texts.node}</th><th>{texts.status}</th><th>{texts.last}</th><th>{texts.size}</th><th>{texts.file}</th></tr></thead>
        <tbody>
          {#each status.nodes as n (n.node)}
            <tr data-backup={n.node}>
              <td data-label={texts.node} class="nowrap"><Name text={n.node} max={30} /></td>
              <td data-label={texts.status}>
                <span>
                  {#if n.error}<span class="badge bad">{texts.failed}</span> <Said text={n.error} />
                  {:else if n.missing}<span class="badge warn">{texts.incomplete}</span> <Said text={n.missing} />
                  {:else}<span class="badge">{texts.ok}</span>{/if}
                </span>
              </td>
              <td data-label={texts.last}><Time at={n.at} /></td>
              <td data-label={texts.size} class="nowrap">{n.bytes ? bytes(n.bytes) : '–'}</td>
              <td data-label={texts.file}><Name text={n.file ?? '–'} max={200} mono /></td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
</div>
{#if status && dialog === 'schedule'}<ScheduleDialog {status} {onclose} />
{:else if dialog === 'download'}<DownloadDialog recipients={status?.schedule?.recipients ?? []} {onclose} />
{:else if dialog === 'now'}
  <Ask title={texts.now} word={texts.now} run={backUp} {onclose}><p>{texts.nowAbout(status?.schedule?.keep ?? 1)}</p></Ask>
{:else if dialog === 'stop'}<Ask title={texts.stop} word={texts.stop} danger run={stop} {onclose}><p>{texts.stopAbout}</p></Ask>{/if}
