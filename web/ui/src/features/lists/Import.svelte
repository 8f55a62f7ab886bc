<script lang="ts">
  // Replaces the content of a list by a file or a text. It shows the effect and the invalid lines before the upload.
  import { untrack } from 'svelte';
  import { asLines, typedLines } from '../../lib/addresses';
  import { ApiError, path, upload } from '../../lib/api';
  import { asSentence, inWordsOf } from '../../lib/errors/words';
  import { language, t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { bytes, num, visible } from '../../lib/text';
  import type { ListResult } from '../../lib/types';
  import { errorTexts } from '../../texts/errors';
  import Dialog from '../../components/forms/Dialog.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import Said from '../../components/common/Said.svelte';
  import { pageTexts } from './texts';
  let { name: fixed = '', revision, hasFeed = false, onclose }: { name?: string; revision?: number; hasFeed?: boolean; onclose: () => void } = $props();
  const texts = $derived(pageTexts());
  let name = $state(untrack(() => fixed));
  let file = $state.raw<File | null>(null);
  let text = $state('');
  let column = $state('');
  let asked = $state(false); // the node could not tell which column has the addresses
  let skip = $state(false);
  let force = $state(false);
  let stage = $state<'choose' | 'looked' | 'done'>('choose');
  let share = $state(-1);
  let result = $state.raw<ListResult | null>(null);
  let error = $state.raw<unknown>(null);
  let seen: number | undefined; // the revision that the user has seen; the page may have a newer one by now
  const body = $derived<Blob | null>(file ?? (text.trim() ? new Blob([column.trim() ? text : asLines(text)]) : null));
  const typedLine = $derived(typedLines(file || column.trim() ? '' : text));
  const n = (x: number) => num(x, language.lang);

  async function put(dry: boolean) {
    if (!body) return;
    share = 0;
    error = null;
    if (dry) seen = revision;
    try {
      result = await upload<ListResult>(path('lists', name.trim()), body, {
        query: { dry_run: dry || undefined, skip_invalid: dry || skip || undefined, force: (!dry && force) || undefined, origin: file?.name.slice(0, 200), column: column.trim() || undefined },
        create: !fixed,
        ...(seen === undefined || dry ? {} : { revision: seen }),
      }, (s) => (share = s));
      stage = dry ? 'looked' : 'done';
    } catch (e) {
      error = e;
      asked ||= e instanceof ApiError && !!e.problem?.errors?.some((x) => x.location === 'query.column');
    }
    share = -1;
  }
  const missing = $derived(!name.trim() ? texts.needName : !body ? texts.needBody : '');
  const override = $derived(fleet.sees('admin') ? errorTexts().tickFirst(errorTexts().saveAnyway) : errorTexts().adminCan);
  const bad = $derived(stage === 'looked' && (result?.skipped ?? 0) > 0 && !skip ? texts.needSkip : stage === 'looked' && result?.refused && !force ? override : '');
</script>

<Dialog title={fixed ? texts.replace(visible(fixed, 40)) : texts.importTitle} {onclose}>
  <div class="stack">
    {#if hasFeed}<p class="notice warn"><Icon name="warn" /><span>{texts.feedUndoes}</span></p>{/if}
    {#if stage === 'choose'}
      {#if !fixed}<div class="field"><label for="l-name">{texts.name}</label><input id="l-name" type="text" maxlength="64" bind:value={name} placeholder="feed" /></div>{/if}
      <div class="field"><label for="l-file">{texts.file}</label><input id="l-file" type="file" accept="text/*,.txt,.netset,.ipset,.csv,.tsv,.json,.p2p,.gz" onchange={(e) => (file = e.currentTarget.files?.[0] ?? null)} /></div>
      {#if !file}<div class="field"><label for="l-text">{texts.text}</label><textarea id="l-text" class="mono" rows="7" bind:value={text} placeholder={'192.0.2.0/24  # comment\n2001:db8::/48'}></textarea></div>
      {:else}<p class="small muted">{visible(file.name)} · {bytes(file.size)}</p>{/if}
      {#if asked}<div class="field"><label for="l-column">{texts.column}</label><input id="l-column" type="text" maxlength="255" bind:value={column} aria-describedby="l-column-hint" /><span id="l-column-hint" class="small muted">{texts.columnHint}</span></div>{/if}
    {:else if result}
      {#if stage === 'done'}<p class="notice ok"><Icon name="check" /><span>{texts.done(visible(result.list.name, 40), n(result.size))} <a href={href('lists', result.list.name)} onclick={onclose}>{texts.show}</a></span></p>{/if}
      <dl class="facts">
        <dt>{texts.size}</dt><dd class="num">{n(result.size)}{#if result.merged}{' '}<span class="muted">({texts.merged(n(result.merged))})</span>{/if}</dd>
        <dt>{texts.delta}</dt><dd class="num"><span class="ok">+{n(result.added)}</span> <span class="bad">−{n(result.removed)}</span></dd>
        {#if result.impact?.count_vms}<dt>{texts.ourVMs}</dt><dd class="warn">{texts.vmsOn(result.impact.count_vms)}</dd>{/if}
        {#if result.guarded}<dt>{texts.protected}</dt><dd>{n(result.guarded)}</dd>{/if}
      </dl>
      {#if result.problems.length}
        <div class="notice warn"><Icon name="warn" /><div class="grow">
          <strong>{texts.badLines(n(Math.max(result.skipped, result.problems.length)))}</strong>
          <ol class="lines mono small">{#each result.problems as p (p.line)}<li><b>{typedLine(p.line)}</b> <bdi>{visible(p.detail.includes(p.text.slice(0, 40)) ? p.detail : `${p.text}: ${p.detail}`, 160)}</bdi></li>{/each}</ol>
        </div></div>
        {#if stage === 'looked'}<label class="check"><input type="checkbox" bind:checked={skip} />{texts.skip}</label>{/if}
      {/if}
      {#if stage === 'looked' && result.refused}
        <div class="notice bad"><Icon name="warn" /><Said text={asSentence(inWordsOf([], result.refused))} /></div>
        {#if fleet.sees('admin')}<label class="check"><input type="checkbox" name="force" bind:checked={force} />{errorTexts().saveAnyway}</label>{/if}
      {/if}
    {/if}
    {#if share >= 0}<div><progress max="1" value={share < 1 ? share : undefined} aria-label={texts.progress}></progress> <span class="small muted">{share < 1 ? `${Math.round(share * 100)} %` : texts.working}</span></div>{/if}
    {#if error}<Problem {error} />{/if}
  </div>
  {#snippet footer()}
    {#if stage === 'done'}<button type="button" class="btn main" onclick={onclose}>{t().common.close}</button>
    {:else}
      <button type="button" class="btn" onclick={() => (stage === 'looked' ? (stage = 'choose') : onclose())}>{stage === 'looked' ? t().common.back : t().common.cancel}</button>
      {#if stage === 'choose'}<Do look="main" busy={share >= 0} why={missing} onclick={() => void put(true)}>{texts.look}</Do>
      {:else}<Do look="main" busy={share >= 0} why={bad} onclick={() => void put(false)}>{texts.put}</Do>{/if}
    {/if}
  {/snippet}
</Dialog>

<style>
  progress { width: 220px; accent-color: var(--accent); }
  .lines { max-height: 180px; overflow-y: auto; }
  .lines b { display: inline-block; min-width: 5ch; text-align: right; margin-right: 8px; }
</style>
