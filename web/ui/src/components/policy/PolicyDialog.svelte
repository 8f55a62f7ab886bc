<script lang="ts">
  // Makes or changes a policy. While the user edits it, the dialog shows what it would have done in the last day.
  import { untrack } from 'svelte';
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { abuses, allAttacks, kindName, quotas, reported } from '../../lib/incidents';
  import { firstSteps, formOf, modes, nameOf, onReports, stepOf, type Policy, type StepForm } from '../../lib/policies';
  import type { AddedStep, PolicyPreview } from '../../lib/types';
  import { visible } from '../../lib/text';
  import { detection } from '../../texts/detection';
  import { policyTexts } from '../../texts/policies';
  import Ask from '../forms/Ask.svelte';
  import Name from '../common/Name.svelte';
  import Problem from '../common/Problem.svelte';
  import Conflicts from './Conflicts.svelte';
  import HiddenBy from './HiddenBy.svelte';
  import Steps from './Steps.svelte';
  let { policy, revision, added, onclose, ondone }: { /** null: make a new policy. */ policy: Policy | null; revision: number; /** Kinds of steps that features add. */ added: AddedStep[]; onclose: () => void; ondone: () => void } = $props();
  const original = untrack(() => policy);
  let name = $state(original?.name ?? '');
  let on = $state<string[]>(original?.on ?? []);
  let whom = $state<'all' | 'vm' | 'account'>(original?.vm ? 'vm' : original?.account ? 'account' : 'all');
  let who = $state(original?.vm || original?.account || '');
  let mode = $state<Policy['mode']>(original?.mode ?? 'propose');
  let steps = $state<StepForm[]>(original?.steps?.length ? original.steps.map(formOf) : untrack(() => firstSteps(on)));
  // Until somebody changes the steps, they are those that fit the chosen kinds of incidents.
  let proposed = original?.steps?.length ? '' : untrack(() => JSON.stringify(steps));
  $effect(() => {
    const first = firstSteps(on);
    untrack(() => {
      if (JSON.stringify(steps) !== proposed) return;
      steps = first;
      proposed = JSON.stringify(first);
    });
  });
  let lasts = $state(original?.lasts ?? '10m');
  let maxVMs = $state(original?.max_vms ?? 10);
  let trial = $state(original?.trial ?? false);
  let minDuration = $state(original?.min_duration ?? '');
  const measured = $derived(!on.some((k) => quotas.includes(k) || reported.includes(k)));
  const body = $derived({
    mode, ...(on.length ? { on } : {}), ...(whom === 'vm' ? { vm: who.trim() } : whom === 'account' ? { account: who.trim() } : {}),
    ...(mode === 'tell' ? { lasts: original?.lasts, max_vms: original?.max_vms, trial: original?.trial } : { steps: steps.map((s, i) => stepOf(s, i === 0 && !onReports(on))), lasts, max_vms: maxVMs, ...(trial ? { trial } : {}) }),
    ...(mode !== 'tell' && measured && minDuration.trim() ? { min_duration: minDuration.trim() } : {}),
  });
  const text = $derived(whom !== 'all' && !who.trim() ? '' : JSON.stringify(body));
  let preview = $state.raw<PolicyPreview | null>(null);
  let refused = $state.raw<unknown>(null);
  const conflicts = $derived((text && !refused && preview?.conflicts) || []);
  // The user agrees to the conflicts as they are shown, so the tick goes when they change.
  const shown = $derived(JSON.stringify(conflicts));
  let agreed = $state('');
  const replace = $derived(agreed === shown ? conflicts.map((c) => c.policy).join(',') : '');
  // A new policy must not be taken for an edit of the one whose name is typed.
  const previewName = original?.name ?? '(new)';
  $effect(() => {
    const [request, query] = [text, { replace }];
    if (!request) return;
    const ctl = new AbortController();
    const timer = setTimeout(async () => {
      try {
        preview = await send<PolicyPreview>('POST', path('policies', previewName, 'preview'), request, { query, contentType: 'application/json', signal: ctl.signal });
        refused = null;
      } catch (e) {
        if (!ctl.signal.aborted) refused = e;
      }
    }, 300);
    return () => {
      clearTimeout(timer);
      ctl.abort();
    };
  });
  const save = (key: string) => send('PUT', path('policies', name.trim()), body, { key, query: { replace }, revision, create: !original }).then(ondone);
  const maxRows = 8;
</script>

<Ask title={original ? visible(original.name, 40) : t().policies.add} word={t().common.save} why={conflicts.length && !replace ? policyTexts().mustResolve : ''} run={save} {onclose}>
  {#if !original}<div class="field"><label for="p-name">{t().access.name}</label><input id="p-name" type="text" maxlength="64" autocomplete="off" placeholder="spam" bind:value={name} /></div>{/if}
  <fieldset class="field">
    <legend class="label">{t().policies.on}</legend>
    {#each [['attacks', allAttacks], ['abuses', abuses], ['quotas', quotas], ['reported', reported]] as const as [group, kinds] (group)}
      <details open={kinds.some((k) => original?.on?.includes(k))}><summary>{t().incidents.groups[group]}</summary><div class="checks">{#each kinds as k (k)}<label class="check"><input type="checkbox" bind:group={on} value={k} />{kindName(k)}</label>{/each}</div></details>
    {/each}
    <span class="hint">{on.length ? on.map(kindName).join(', ') : t().policies.onHint}</span>
  </fieldset>
  <fieldset class="field">
    <legend class="label">{t().policies.whom}</legend>
    <div class="seg">{#each ['all', 'vm', 'account'] as const as w (w)}<label><input type="radio" name="whom" value={w} bind:group={whom} /><span>{t().policies.whoms[w]}</span></label>{/each}</div>
    {#if whom !== 'all'}<input type="text" maxlength="255" autocomplete="off" aria-label={t().policies.whoms[whom]} placeholder={t().policies.whoHint} bind:value={who} />{/if}
  </fieldset>
  <fieldset class="field">
    <legend class="label">{t().policies.mode}</legend>
    <div class="seg">{#each modes as m (m)}<label><input type="radio" name="mode" value={m} bind:group={mode} /><span>{t().policies.modes[m]}</span></label>{/each}</div>
    <span class="hint">{policyTexts().modeHints[mode]}</span>
  </fieldset>
  {#if mode !== 'tell'}
    {#if measured}
      <div class="field">
        <label for="p-min">{detection().minDuration}</label>
        <input id="p-min" type="text" maxlength="32" bind:value={minDuration} />
        <span class="hint">{detection().minDurationHint}</span>
      </div>
    {/if}
    <Steps bind:steps {added} deadline={onReports(on)} attacked={!on.length || on.some((k) => allAttacks.includes(k))} />
    <div class="row two">
      <div class="field"><label for="p-lasts">{t().policies.lasts}</label><input id="p-lasts" type="text" maxlength="32" bind:value={lasts} /></div>
      <div class="field"><label for="p-max">{t().policies.maxVMs}</label><input id="p-max" data-field="max_vms" type="number" min="1" max="10000" bind:value={maxVMs} /></div>
    </div>
    <span class="small muted">{t().policies.limitsHint}</span>
    <label class="check"><input type="checkbox" name="trial" bind:checked={trial} />{t().policies.trial}</label>
  {/if}
  {#if conflicts.length}
    <div class="notice warn"><div class="stack">
      <Conflicts {conflicts} />
      <label class="check"><input type="checkbox" name="replace" checked={!!replace} onchange={(e) => (agreed = e.currentTarget.checked ? shown : '')} />{policyTexts().takeOver}</label>
    </div></div>
  {:else if text && !refused}<HiddenBy overlaps={preview?.hidden_by} />{/if}
  <section class="preview" aria-live="polite" data-preview={refused ? 'refused' : preview ? 'ready' : 'none'}>
    <h3>{t().policies.lastDay}</h3>
    {#if refused}<Problem error={refused} />
    {:else if preview}
      {#if preview.incidents.length}
        <ul>{#each preview.incidents.slice(-maxRows) as w (w.incident)}<li>{kindName(w.kind)}, <Name text={nameOf(w)} max={40} />: {#if w.refused}<Name text={w.refused} max={160} />{:else if mode === 'tell'}{t().policies.noBlock}{:else if w.proposed}{t().policies.wouldPropose}{:else}{t().policies.would(w.blocks.length)}{/if}</li>{/each}</ul>
        {#if preview.incidents.length > maxRows}<p class="small muted">{t().common.shown(String(maxRows), String(preview.incidents.length))}</p>{/if}
      {:else}<p class="muted">{t().policies.wouldNothing(preview.others)}</p>{/if}
    {/if}
  </section>
</Ask>

<style>
  summary { cursor: pointer; padding: 4px 0; }
  .checks { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 190px), 1fr)); gap: 8px 14px; padding: 6px 0 8px; }
  .two { align-items: end; }
  .two .field { flex: 1 1 180px; }
  .preview { padding: 10px 12px; background: var(--raised); border: 1px solid var(--line); border-radius: 6px; }
  .preview ul { list-style: disc; padding-left: 18px; }
</style>
