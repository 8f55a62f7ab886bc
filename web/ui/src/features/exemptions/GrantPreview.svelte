<script lang="ts">
  // What a new exemption would do: the blocks that it affects, what stays blocked, and the exemption that it replaces.
  import Problem from '../../components/common/Problem.svelte';
  import Restriction from '../../components/blocks/Restriction.svelte';
  import Said from '../../components/common/Said.svelte';
  import { pause, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { refusal } from '../../lib/said';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import type { Exemption, ExemptionRequest, Preview } from '../../lib/types';
  import BlockLinks from './BlockLinks.svelte';
  import { endText } from './describe';
  import { exemptionTexts } from './texts';
  let { request }: { request: ExemptionRequest } = $props();
  const debounceMs = 150;
  const texts = $derived(exemptionTexts());

  async function read(signal: AbortSignal) {
    const body = request;
    await pause(debounceMs, signal);
    const { would } = await send<Preview>('POST', '/v1/exemptions', body, { query: { dry_run: true }, signal });
    const existing = would.exemption ? await readAllPages<Exemption>('/v1/exemptions', body.subject) : [];
    return { ...would, replaced: existing.find((e) => e.id === would.exemption?.id) };
  }
  const live = new Live(read, { of: () => request, since: () => fleet.rev.blocks });
</script>

{#if live.error}
  <Problem error={live.error} />
{:else if live.value?.problem}
  <p class="notice bad" role="alert"><Said text={refusal(live.value.problem)} max={300} /></p>
{:else if live.value?.exemption}
  {@const { blocks = [], changed, still_applies: remaining, restriction } = live.value.exemption}
  {@const freed = [...new Set([...blocks, ...changed.map((b) => b.id)])]}
  <div class="stack" aria-live="polite" data-preview="ready">
    {#if freed.length}<p><BlockLinks label={texts.frees} ids={freed} /></p>{:else if !remaining}<p>{texts.freesNothing}</p>{/if}
    {#if remaining}<p class="notice warn"><BlockLinks label={texts.stillApplies} ids={remaining} /></p>{/if}
    {#if restriction && restriction.level !== 'none'}
      <p class="notice warn" data-stays><span>{t().restriction.stays} <Restriction of={restriction} /></span></p>
    {/if}
    {#if live.value.replaced}<p class="notice warn">{texts.replaces(endText(live.value.replaced))}</p>{/if}
  </div>
{/if}
