<script lang="ts">
  // The blocks of a policy, the mildest first. Each later one is set if the incident goes on.
  import { t } from '../../lib/i18n.svelte';
  import { hasDirection, hasPublicOnly, newStep, stepKinds, type StepForm } from '../../lib/policies';
  import type { AddedStep, Direction } from '../../lib/types';
  import { policyTexts } from '../../texts/policies';
  import Icon from '../common/Icon.svelte';
  let { steps = $bindable(), added, attacked, deadline }: { steps: StepForm[]; added: AddedStep[]; /** The VM may be the victim of the incident. */ attacked: boolean; /** The first step may wait. */ deadline: boolean } = $props();
  const directions: Direction[] = ['both', 'in', 'out'];
  const maxSteps = 8;
  const hint = (kind: string) => t().policies.stepHints[kind] ?? added.find((a) => a.kind === kind)?.help;
</script>

<fieldset class="field">
  <legend class="label">{t().policies.what}</legend>
  <ol>
    {#each steps as s, i (i)}
      {@const n = i + 1}
      <li>
        <div class="row">
          {#if i || deadline}<label class="after"><span class="small muted">{i ? t().policies.goesOnFor : t().policies.deadline}</span><input type="text" maxlength="32" placeholder={i ? '10m' : '24h'} bind:value={s.after} /></label>{/if}
          <select aria-label="{t().policies.block} {n}" bind:value={s.kind}>{#each [...stepKinds, ...added.map((a) => a.kind)] as k (k)}<option value={k}>{t().policies.steps[k] ?? k}</option>{/each}</select>
          {#if hasDirection(s.kind)}<select aria-label="{t().block.direction} {n}" bind:value={s.direction}>{#each directions as d (d)}<option value={d}>{t().directions[d]}</option>{/each}</select>{/if}
          {#if steps.length > 1}<button type="button" class="btn icon-only" aria-label="{t().common.delete} {n}" onclick={() => steps.splice(i, 1)}><Icon name="trash" /></button>{/if}
        </div>
        {#if s.kind === 'ports'}<input type="text" class="mono" aria-label="{t().block.ports} {n}" placeholder="tcp/25, tcp/465, tcp/587" maxlength="400" bind:value={s.ports} />
        {:else if s.kind === 'synproxy'}<input type="text" class="mono" aria-label="{t().block.ports} {n}" placeholder={t().policies.attackedPorts} maxlength="400" bind:value={s.ports} />
        {:else if s.kind === 'limit'}
          <div class="row"><input type="number" data-field="steps[{i}].rate" min="0" step="any" aria-label="{t().block.rate} {n}" bind:value={s.rate} /><select aria-label="{t().block.unit} {n}" bind:value={s.unit}><option value="mbit">{t().block.bits[2]}</option><option value="pps">{t().block.pps}</option></select></div>
        {:else if s.kind === 'gate'}
          <div class="row"><input type="number" data-field="steps[{i}].rate" min="1" aria-label="{t().block.rate} {n}" placeholder={policyTexts().automaticRate} bind:value={s.gateRate} /><span class="small muted">{t().block.pps}</span></div>
        {:else if s.kind === 'redirect'}<input type="text" class="mono" aria-label="{t().block.redirectTo} {n}" placeholder={t().block.ownPage} maxlength="64" bind:value={s.redirectTo} />
        {:else if !stepKinds.includes(s.kind)}<input type="text" aria-label="{t().policies.parameter} {n}" maxlength="255" bind:value={s.parameter} />
        {/if}
        {#if hasPublicOnly(s.kind)}<label class="check"><input type="checkbox" bind:checked={s.publicOnly} />{t().block.sparePrivate}</label>{/if}
        {#if attacked && ['drop', 'reject', 'redirect'].includes(s.kind)}<span class="warn small">{t().policies.cutsVictim}</span>{/if}
        {#if hint(s.kind)}<span class="hint">{hint(s.kind)}</span>{/if}
      </li>
    {/each}
  </ol>
  {#if steps.length < maxSteps}<div><button type="button" class="btn small" onclick={() => steps.push({ ...newStep(), after: '10m' })}><Icon name="plus" />{t().policies.addStep}</button></div>{/if}
</fieldset>

<style>
  ol { display: grid; gap: 10px; }
  li { display: grid; gap: 6px; padding: 10px; border: 1px solid var(--line); border-radius: 6px; }
  select, input[type='number'] { width: auto; flex: 1 1 110px; min-width: 0; }
  .after { display: flex; align-items: center; gap: 8px; flex: 1 1 100%; }
  .after input { width: 90px; }
</style>
