<script lang="ts">
  // The fields of the block dialog that recipes fill in: kind, reason and direction.
  import { canSparePrivate, canUpstream, isNewOnly, reasons, type BlockForm } from '../../lib/blockForm';
  import { t } from '../../lib/i18n.svelte';
  import { kinds, type Direction } from '../../lib/types';
  import { fleet } from '../../lib/state.svelte';
  import KeepRecipe from './KeepRecipe.svelte';
  let { form: f = $bindable(), billing, list }: { form: BlockForm; billing: boolean; /** A list can only be cut off. */ list: boolean } = $props();
  const directions: Direction[] = ['both', 'in', 'out'];
</script>

<fieldset class="field">
  <legend class="label">{t().block.reason}</legend>
  <div class="seg">
    {#each billing ? ['unpaid'] : reasons as r (r)}<label><input type="radio" name="reason" value={r} bind:group={f.reason} /><span>{t().reasons[r] ?? r}</span></label>{/each}
  </div>
</fieldset>
<fieldset class="field">
  <legend class="label">{t().block.kind}</legend>
  <div class="seg">
    {#each kinds as k (k)}<label><input type="radio" name="kind" value={k} bind:group={f.kind} disabled={list && k !== 'drop'} /><span>{t().kinds[k]}</span></label>{/each}
  </div>
  <span class="hint">{t().kindHints[f.kind]}</span>
</fieldset>
{#if f.kind === 'ports'}
  <div class="field"><label for="b-ports">{t().block.ports}</label><input id="b-ports" type="text" class="mono" placeholder="smtp, ssh, udp/1000-2000, icmp" bind:value={f.ports} /></div>
{:else if f.kind === 'limit'}
  <div class="row"><div class="field grow"><label for="b-rate">{t().block.rate}</label><input id="b-rate" type="number" min="0" step="any" bind:value={f.rate} /></div>
    <div class="field"><label for="b-unit">{t().block.unit}</label><select id="b-unit" bind:value={f.rateUnit}><option value="mbit">{t().block.bits[2]}</option><option value="kbit">{t().block.bits[1]}</option><option value="pps">{t().block.pps}</option></select></div></div>
{:else if f.kind === 'gate'}
  <div class="field"><label for="b-gate">{t().block.newConnections}</label><input id="b-gate" data-field="rate" type="number" min="1" placeholder={t().block.auto} bind:value={f.gateRate} /></div>
{:else if f.kind === 'redirect' && !billing}
  <div class="field"><label for="b-redirect">{t().block.redirectTo}</label><input id="b-redirect" type="text" class="mono" placeholder={t().block.ownPage} bind:value={f.redirectTo} maxlength="64" /></div>
{/if}
{#if f.kind !== 'gate' && !isNewOnly(f)}<fieldset class="field">
  <legend class="label">{t().block.direction}</legend>
  <div class="seg">
    {#each directions as d (d)}<label><input type="radio" name="direction" value={d} bind:group={f.direction} /><span>{(f.target?.prefix || list ? t().directionsOfAddress : t().directions)[d]}</span></label>{/each}
  </div>
  <span class="hint">{t().directionHints[f.direction]}</span>
</fieldset>{/if}
{#if canSparePrivate(f)}<label class="check"><input id="b-public-only" type="checkbox" bind:checked={f.publicOnly} />{t().block.sparePrivate}</label>{/if}
{#if canUpstream(f) && !billing}<label class="check"><input type="checkbox" bind:checked={f.upstream} />{t().block.upstream}</label>{/if}
{#if fleet.sees('operator')}<KeepRecipe form={f} />{/if}
