<script lang="ts">
  // The abuse reports of all nodes, the newest first.
  import Ask from '../../components/forms/Ask.svelte';
  import Copy from '../../components/common/Copy.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Empty from '../../components/tables/Empty.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { get, send } from '../../lib/api';
  import { language, own, t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { num } from '../../lib/text';
  import type { ReportList, ReportSettings, TakenReport } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { en } from './en';
  import Rows from './Rows.svelte';
  import { reportTexts } from './texts';
  const maxBytes = 15_000_000;
  const maxRows = 1000;
  const texts = $derived(reportTexts());
  const result = $derived(router.query.get('result') ?? '');
  let limit = $state(100);
  // Reports are not in the replicated state and cause no events, so the list is also read at intervals.
  const live = new Live(async (signal) => {
    const [list, unclear] = await Promise.all([result === 'waiting' ? { waiting: true, limit } : { result, limit }, { waiting: true, limit: 1 }].map((q) => get<ReportList>('/v1/reports', q, { signal })));
    return { list: list!, unclear: unclear!.total };
  }, { of: () => `${result} ${limit}`, since: () => fleet.rev.objects, everyMs: 10_000, gapMs: 2000 });

  let form = $state<{ text: string; file: File | undefined } | null>(null);
  async function add() {
    const body = form?.file ?? form?.text.trim();
    if (!body) throw texts.missing;
    if (body instanceof File && body.size > maxBytes) throw texts.tooLarge;
    const taken = await send<TakenReport>('POST', '/v1/reports', body, { contentType: 'application/octet-stream', timeoutMs: 90_000 });
    router.go(href('reports', taken.id));
  }

  let settings = $state<ReportSettings | null>(null);
  const openSettings = () => get<ReportSettings>('/v1/report-settings').then((s) => (settings = s), (e) => ui.fail(e));
  const save = (key: string) => send('PATCH', '/v1/report-settings', settings, { key }).then(() => ui.say(t().settings.saved));
</script>

<div class="page">
  <div class="title">
    <h1>{own(en).nav}</h1>
    <select aria-label={texts.result} value={result} onchange={(e) => router.filter({ result: e.currentTarget.value })}>
      <option value="">{texts.anyResult}</option><option value="waiting">{texts.waits}</option>{#each Object.entries(texts.results) as [value, name] (value)}<option {value}>{name}</option>{/each}
    </select>
    <Do scope="admin" onclick={() => void openSettings()}><Icon name="settings" />{t().nav.settings}</Do>
    <Do look="main" onclick={() => (form = { text: '', file: undefined })}><Icon name="plus" />{texts.add}</Do>
  </div>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{/if}
  {#if !live.value}{#if !live.error}<Loading />{/if}
  {:else}
    {@const { list, unclear } = live.value}
    {#if unclear && result !== 'unclear' && result !== 'waiting'}
      <p class="notice warn" data-unclear={unclear}><Icon name="warn" /><strong class="grow">{texts.waiting(num(unclear, language.lang))}</strong><a class="btn small" href="/reports?result=waiting">{texts.show}</a></p>
    {/if}
    <section class="panel">
      <Rows {list} />
      {#if !list.items.length}
        {#if result}<Empty icon="search" title={texts.none}><a href="/reports">{t().vms.clear}</a></Empty>
        {:else}<Empty icon="chat" title={texts.empty}>{texts.emptyMore}<Copy text="palisade report add FILE" /></Empty>{/if}
      {:else if list.total > list.items.length && limit < maxRows}<div class="body"><button type="button" class="btn small" onclick={() => (limit = maxRows)}>{t().common.more}</button></div>{/if}
    </section>
  {/if}
</div>
{#if form}
  <Ask title={texts.add} word={texts.go} scope="operator" run={add} onclose={() => (form = null)}>
    <div class="field"><label for="r-file">{texts.file}</label><input id="r-file" type="file" onchange={(e) => form && (form.file = e.currentTarget.files?.[0])} /></div>
    <div class="field"><label for="r-text">{texts.paste}</label><textarea id="r-text" class="mono" rows="10" spellcheck="false" disabled={!!form.file} bind:value={form.text}></textarea></div>
  </Ask>
{:else if settings}
  <Ask title={t().nav.settings} word={t().common.save} run={save} onclose={() => (settings = null)}>
    <div class="field"><label for="r-keep">{texts.keepDays}</label><input id="r-keep" data-field="keep_days" type="number" min="1" max="3650" required bind:value={settings.keep_days} /></div>
    <div class="field"><label for="r-quiet">{texts.quiet}</label><input id="r-quiet" type="text" maxlength="32" required bind:value={settings.quiet} /><span class="hint">{texts.quietHint}</span></div>
  </Ask>
{/if}

<style>
  select { width: auto; }
</style>
