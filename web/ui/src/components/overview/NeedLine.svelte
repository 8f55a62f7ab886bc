<script lang="ts">
  // An alert on the overview: one sentence, the button that answers it, and the one that acknowledges it.
  import { accountTitle } from '../../lib/accountNames.svelte';
  import { get, path, send } from '../../lib/api';
  import { language, t } from '../../lib/i18n.svelte';
  import { checkText, kindName, whom } from '../../lib/incidents';
  import { later } from '../../lib/later';
  import type { Line } from '../../lib/needs';
  import { clauseOf, isAutomatic } from '../../lib/restriction';
  import { href } from '../../lib/router.svelte';
  import { sentence } from '../../lib/said';
  import { fleet } from '../../lib/state.svelte';
  import { nameOf, oneLine, visible } from '../../lib/text';
  import { toTheMinute } from '../../lib/time';
  import type { Block, SeenMark } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { who } from '../../lib/who';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Later from '../common/Later.svelte';
  import Name from '../common/Name.svelte';
  import Need from './Need.svelte';
  import NoteField from '../forms/NoteField.svelte';
  import Related from './Related.svelte';
  import Mitigate from '../policy/Mitigate.svelte';
  import Time from '../common/Time.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let { line, mark, onchange }: { line: Exclude<Line, { kind: 'proposal' }>; mark?: SeenMark | undefined; onchange: () => void } = $props();
  const texts = $derived(t().needs);
  const icons = { reports: 'chat', fixed: 'user', incident: 'siren', unconfirmed: 'clock' } as const;
  const claimed = $derived(line.kind === 'fixed' ? visible(line.claim.name || line.claim.vm || '', 40) : '');
  let lifting = $state.raw<Block[] | null>(null);
  let note = $state('');
  function toggle() {
    const { key, level } = line;
    const request = mark ? send('DELETE', '/v1/seen', undefined, { query: { key } }) : send('POST', '/v1/seen', { key, level });
    void request.then(onchange, (e) => ui.fail(e));
  }
  function askToLift(ids: string[]) {
    void Promise.all(ids.map((id) => get<Block>(path('blocks', id)))).then((blocks) => (lifting = blocks), (e) => ui.fail(e));
  }
  const lift = (key: string) =>
    Promise.all((lifting ?? []).map(({ id }) => send<Block>('DELETE', path('blocks', id), undefined, { key: key + id, query: { note } })))
      .then((blocks) => ui.showOutcome({ blocks }))
      .then(onchange);
</script>

{#snippet acknowledge()}<Do look="quiet" onclick={toggle}>{mark ? texts.unmark : texts.mark}</Do>{/snippet}

{#if line.kind === 'problem'}
<Later load={later.problemLine} group={line.group} acknowledgement={mark && texts.seenBy(who(mark.by))} action={acknowledge} />
{:else}
<Need icon={icons[line.kind]} look={mark ? 'muted' : line.urgent ? 'bad' : 'warn'} kind={line.kind}>
  {#if line.kind === 'reports'}<strong>{(line.urgent ? texts.urgentReports : texts.reports)(line.count)}</strong>
  {:else if line.kind === 'fixed'}
    {@const c = line.claim}
    <a href={c.incident ? href('incidents', c.incident) : href('accounts', c.account)}><strong><bdi>{texts.fixed(visible(accountTitle(c.account), 80), claimed)}</bdi></strong></a>
    <span class="small muted"><Time at={c.at} relative /></span>
  {:else if line.kind === 'incident'}
    {@const i = line.incident}
    <a href={href('incidents', i.id)}><strong>{kindName(i.kind)}: <Name text={whom(i).name} max={40} /></strong></a>
    <span class="small muted"><Time at={i.began} relative /></span>
    {#if i.gated || i.on_trial}<Later load={later.incidentStatus} incident={i} />{/if}
    {#if i.case}<p class="small muted"><bdi>{sentence(checkText(i))}</bdi></p>{/if}
  {:else if line.kind === 'unconfirmed'}
    <strong><bdi><Unbroken text={texts.unconfirmed(visible(nameOf(line.due.block), 40), toTheMinute(line.due.at, language.lang))} /></bdi></strong>
  {/if}
  <Related to={line.related} />
  {#if mark}<p class="small muted">{texts.seenBy(who(mark.by))}</p>{/if}
  {#snippet buttons()}
    {#if line.kind === 'reports'}{#if fleet.sees('operator')}<a class="btn" href="/reports?result=waiting">{texts.look}</a>{/if}
    {:else if line.kind === 'fixed'}
      {@const c = line.claim}
      {#if c.blocks.length}<Do scope="support" label={`${t().blocks.lift} ${claimed || visible(c.account, 40)}`} onclick={() => askToLift(c.blocks)}>{t().blocks.lift}</Do>
      {:else if c.incident}<a class="btn" href={href('incidents', c.incident)}>{texts.look}</a>{/if}
    {:else if line.kind === 'incident'}
      {@const i = line.incident}
      {#if i.case || i.gated}<a class="btn" href={href('incidents', i.id)}>{texts.look}</a>
      {:else}<Mitigate incident={i} />{/if}
    {:else}<a class="btn" href={href('blacklist', line.due.block.id)}>{texts.look}</a>{/if}
    <!-- An urgent report waits for an admin, so nobody can hide it. -->
    {#if line.kind !== 'reports' || !line.urgent}{@render acknowledge()}{/if}
  {/snippet}
</Need>
{/if}
{#if lifting}
  <Ask title={`${t().blocks.lift} ${claimed}`} word={t().blocks.lift} scope="support" run={lift} onclose={() => (lifting = null)}>
    <p>{texts.liftAsk}</p>
    {#each lifting as b (b.id)}
      <p>
        <strong><Name text={nameOf(b)} />:</strong> {clauseOf(b)}.
        {#if b.note && !isAutomatic(b)}<q><Name text={oneLine(b.note)} max={120} /></q>{/if}
      </p>
    {/each}
    <Later load={() => import('../incidents/BlockedAttempts.svelte')} blocks={lifting.map((b) => b.id)} />
    <NoteField bind:value={note} />
  </Ask>
{/if}
