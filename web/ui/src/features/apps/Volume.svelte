<script lang="ts">
  // The volume of an app: how full it is, and its copies.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Meter from '../../components/charts/Meter.svelte';
  import Name from '../../components/common/Name.svelte';
  import Said from '../../components/common/Said.svelte';
  import Time from '../../components/common/Time.svelte';
  import { path, send } from '../../lib/api';
  import { own, t } from '../../lib/i18n.svelte';
  import type { AppRequest, AppStatus, AppVolume } from '../../lib/types';
  import { en } from './en';
  import ImageFiles from './ImageFiles.svelte';
  import { size } from './shown';
  import { dialogTexts } from './texts';
  import { volumeTexts } from './volumeTexts';
  import { rememberWarnings } from './warnings.svelte';
  let { app, volume }: { app: AppStatus; volume: AppVolume } = $props();
  const texts = $derived(own(en));
  const words = $derived(volumeTexts());
  const MiB = 2 ** 20;
  let dialog = $state<'' | 'grow' | 'dailyOn' | 'dailyOff' | 'copyNow' | 'restore' | 'cancelRestore'>('');
  let mebibytes = $state<number | null>(null);
  let choosing = $state<'' | 'imageFiles' | 'failover'>('');
  let imageFiles = $state<AppRequest['image_files']>();
  let failover = $state(false);
  let job = '';
  let previous = $state(false);
  const toggle = $derived(volume.daily_copy ? 'dailyOff' : 'dailyOn');
  const why = $derived(dialog === 'cancelRestore' && !volume.restoring ? texts.restoreEnded : '');
  const warnings = $derived(
    [
      volume.nearly_full && texts.nearlyFull,
      volume.actual_size && texts.notGrown,
      !volume.copied && texts.noCopy,
      volume.copy_overdue && texts.overdue,
    ].filter(Boolean),
  );

  function open(which: typeof dialog) {
    mebibytes = Math.ceil((2 * volume.size) / MiB);
    previous = false;
    job = volume.job ?? '';
    dialog = which;
  }
  function choose(which: typeof choosing) {
    imageFiles = volume.image_files;
    failover = !!volume.failover;
    choosing = which;
  }
  async function saveChoice(key: string) {
    const body: AppRequest = choosing === 'failover' ? { failover } : { image_files: imageFiles };
    rememberWarnings(await send<AppStatus>('PUT', path('apps', app.name), body, { key }));
  }
  function run(key: string) {
    if (dialog === 'copyNow') return send('POST', path('apps', app.name, 'volume', 'copy'), undefined, { key });
    if (dialog === 'restore') return send('POST', path('apps', app.name, 'volume', 'restore'), { previous }, { key });
    if (dialog === 'cancelRestore') return send('DELETE', path('apps', app.name, 'volume', 'jobs', job), undefined, { key });
    const body: AppRequest =
      dialog === 'grow' ? { volume: { path: '', size: (mebibytes ?? 0) * MiB } } : { daily_copy: dialog === 'dailyOn' };
    return send('PUT', path('apps', app.name), body, { key });
  }
</script>

<section class="panel" data-volume>
  <header><h2>{texts.volume}</h2></header>
  <div class="body stack">
    {#each warnings as warning (warning)}<p class="notice warn"><Icon name="warn" />{warning}</p>{/each}
    <dl class="facts">
      <dt>{texts.folders}</dt>
      <dd>
        <span class="mono"><Name text={[volume.path, ...(app.volume_folders ?? [])].join(' ')} max={400} /></span>, {size(volume.size)}
      </dd>
      {#if volume.used !== undefined}
        <dt>{texts.filled}</dt>
        <dd>{size(volume.used)}, {volume.percent ?? 0} %<Meter value={volume.percent ?? 0} label={texts.filled} /></dd>
      {/if}
      <dt>{texts.daily}</dt>
      <dd>{volume.daily_copy ? texts.on : texts.off}</dd>
      <dt>{texts.duringCopy}</dt>
      <dd>{volume.live_copy || volume.live_daily_copy ? texts.keepsRunning : texts.restarts}</dd>
      <dt>{texts.newestCopy}</dt>
      <dd><Time at={volume.copied} /></dd>
      <dt>{words.imageFiles}</dt>
      <dd>{volume.image_files ? words.choices[volume.image_files] : words.notChosen}</dd>
      {#if volume.temporary}
        <dt>{words.failover}</dt>
        <dd>{words.failoverStates[volume.failover ? 'on' : 'off']}</dd>
      {/if}
    </dl>
    {#if volume.copy_job || volume.job}<p role="status">{texts.copying}</p>{/if}
    {#if volume.last_copy_job?.fault}<p>{texts.copyFailed} <Said text={volume.last_copy_job.fault} max={300} /></p>{/if}
    {#if volume.last?.fault}<p>{texts.jobFailed} <Said text={volume.last.fault} max={300} /></p>{/if}
    {#if volume.replaced}<p>{texts.replaced} <a class="btn small" href="/apps">{dialogTexts().kept}</a></p>{/if}
    <div class="row">
      <Do look={volume.daily_copy ? '' : 'main'} onclick={() => open(toggle)}>{texts[toggle]}</Do>
      <Do onclick={() => open('copyNow')}>{texts.copyNow}</Do>
      {#if volume.copied && !volume.restoring}<Do onclick={() => open('restore')}>{texts.restore}</Do>{/if}
      {#if volume.restoring}<Do onclick={() => open('cancelRestore')}>{texts.cancelRestore}</Do>{/if}
      <Do onclick={() => open('grow')}>{texts.grow}</Do>
      <Do onclick={() => choose('imageFiles')}>{words.imageFiles}</Do>
      {#if volume.temporary}<Do onclick={() => choose('failover')}>{words.failover}</Do>{/if}
    </div>
  </div>
</section>
{#if choosing}
  {@const why = choosing === 'imageFiles' && imageFiles === volume.image_files ? dialogTexts().unchanged : ''}
  <Ask title={words[choosing]} word={t().common.save} scope="operator" {why} run={saveChoice} onclose={() => (choosing = '')}>
    {#if choosing === 'failover'}
      <label class="check"><input type="checkbox" bind:checked={failover} />{words.failoverAsk}</label>
    {:else}
      <ImageFiles bind:choice={imageFiles} />
      {#if [imageFiles, volume.image_files].includes('copy')}<p>{texts.withVolume}</p>{/if}
    {/if}
  </Ask>
{/if}
{#if dialog}
  <Ask title={texts[dialog]} word={texts[dialog]} scope="operator" danger={dialog === 'restore'} {why} {run} onclose={() => (dialog = '')}>
    {#if dialog === 'grow'}
      <p>{texts.growMore}</p>
      <div class="field">
        <label for="volume-size">{texts.volumeSize}</label>
        <input id="volume-size" data-field="volume" type="number" required min={Math.ceil(volume.size / MiB)} bind:value={mebibytes} />
      </div>
    {:else if dialog === 'restore'}
      <p>{texts.restoreMore}</p>
      {#if volume.previous_copy}
        <label class="check"><input type="checkbox" bind:checked={previous} />{texts.previousCopy} <Time at={volume.previous_copy} /></label
        >
      {/if}
    {:else if dialog === 'copyNow'}
      <p>{volume.live_copy ? texts.liveCopyMore : texts.copyMore}</p>
    {:else}
      <p>{why || { dailyOn: texts.dailyMore, dailyOff: texts.dailyOffMore, cancelRestore: texts.cancelRestoreMore }[dialog]}</p>
    {/if}
  </Ask>
{/if}
