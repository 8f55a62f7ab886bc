<script lang="ts">
  // What a new exemption would do: the blocks that it affects, what stays blocked, and the exemption that it replaces.
  import Problem from '../../components/common/Problem.svelte';
  import Restriction from '../../components/blocks/Restriction.svelte';
  import Lift from '../../components/unblock/Lift.svelte';
  import TargetName from '../../components/blocks/TargetName.svelte';
  import Said from '../../components/common/Said.svelte';
  import { pause, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { readBlock } from '../../lib/outcome';
  import { summaryOf, wordingOf } from '../../lib/restriction';
  import { refusal } from '../../lib/said';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import type { Block, Exemption, ExemptionRequest, ExemptionResult, Preview } from '../../lib/types';
  import BlockLinks from './BlockLinks.svelte';
  import { endText } from './describe';
  import { exemptionTexts } from './texts';
  interface Props {
    request: ExemptionRequest;
    /** Whether the subject has to get in. The blocks that would prevent that are then listed, and returned in obstacles. */
    letsIn: boolean;
    obstacles: string[] | null;
  }
  let { request, letsIn, obstacles = $bindable() }: Props = $props();
  const debounceMs = 150;
  const maxObstacles = 5;
  const texts = $derived(exemptionTexts());

  async function read(signal: AbortSignal) {
    const body = request;
    await pause(debounceMs, signal);
    const { would } = await send<Preview>('POST', '/v1/exemptions', body, { query: { dry_run: true }, signal });
    const existing = would.exemption ? await readAllPages<Exemption>('/v1/exemptions', body.subject) : [];
    const cutting = letsIn && would.exemption ? await cuttingOff(would.exemption, signal) : [];
    return { ...would, body, cutting, replaced: existing.find((e) => e.id === would.exemption?.id) };
  }

  /** Returns the blocks that would still drop the subject's traffic. Closed ports, limits and filters let some of it in. */
  async function cuttingOff({ restriction, remaining }: ExemptionResult, signal: AbortSignal): Promise<Block[]> {
    const blocks = remaining ?? (await Promise.all((restriction?.by ?? []).map((by) => readBlock(by.block, signal))));
    return blocks.filter((b) => wordingOf(b) === 'cutOff');
  }
  const live = new Live(read, { of: () => request, since: () => fleet.rev.blocks });
  $effect(() => {
    const preview = JSON.stringify(live.value?.body) === JSON.stringify(request) ? live.value : null;
    // If the preview fails, saving shows the error or the outcome.
    obstacles = live.error ? [] : (preview?.cutting.map((b) => b.id) ?? null);
  });
</script>

{#if live.error}
  <Problem error={live.error} />
{:else if live.value?.problem}
  <p class="notice bad" role="alert"><Said text={refusal(live.value.problem)} max={300} /></p>
{:else if live.value?.exemption}
  {@const { blocks = [], changed, still_applies: remaining, restriction } = live.value.exemption}
  {@const freed = [...new Set([...blocks, ...changed.map((b) => b.id)])]}
  <div class="stack" aria-live="polite" data-preview="ready">
    {#if freed.length}<p><BlockLinks label={texts.frees} ids={freed} /></p>{:else if !remaining}<p>
        {request.list && !request.subject.prefix ? texts.notListed : texts.freesNothing}
      </p>{/if}
    {#if remaining}<p class="notice warn"><BlockLinks label={texts.stillApplies} ids={remaining} /></p>{/if}
    {#if live.value.cutting.length}
      <div class="notice bad" role="alert" data-obstacles>
        <div class="grow stack">
          <p>{texts.staysOut(live.value.cutting.map((b) => b.id).join(', '))}</p>
          {#each live.value.cutting.slice(0, maxObstacles) as b (b.id)}
            <p class="row">
              <span class="grow">{b.id} <TargetName target={b.target} name={b.vm_name} />: {summaryOf(b)}</span>
              <Lift
                id={b.id}
                shape={b.shape}
                reason={b.reason}
                target={b.target}
                by_support={b.by_support}
                subject={request.subject.prefix ?? ''}
                small
              />
            </p>
          {/each}
        </div>
      </div>
    {:else if live.value.exemption.remaining}
      <p class="notice warn"><BlockLinks label={t().outcome.remaining} ids={live.value.exemption.remaining.map((b) => b.id)} /></p>
    {:else if restriction && restriction.level !== 'none' && !restriction.only_protects}
      <p class="notice warn" data-stays><span>{t().restriction.stays} <Restriction of={restriction} /></span></p>
    {/if}
    {#if live.value.replaced}<p class="notice warn">{texts.replaces(endText(live.value.replaced))}</p>{/if}
  </div>
{/if}
