<script lang="ts">
  // Says what an unblock would do, and what would stay blocked. The block is the answer to its dry run.
  import Advice from '../../features/filters/Advice.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { wordsFor } from '../../lib/restriction';
  import { nameOf, num, visible } from '../../lib/text';
  import { withWeekday } from '../../lib/time';
  import type { Block, Impact } from '../../lib/types';
  import { liftTexts } from '../../texts/liftDialog';
  import Icon from '../common/Icon.svelte';
  import Restriction from '../blocks/Restriction.svelte';
  import StillBlocked from './StillBlocked.svelte';
  let { block, impact, onclose }: { block: Block; impact?: Impact | undefined; onclose: () => void } = $props();
  const maxNames = 8;
  const texts = $derived(liftTexts());
  const time = (at = '') => withWeekday(at, language.lang);

  const summary = $derived.by(() => {
    const { action, at, until, only = [] } = block.unblock ?? {};
    if (action === 'scheduled') return wordsFor(block).willEnd(time(at));
    if (action === 'paused') return wordsFor(block).willPause(time(until));
    if (action !== 'excepted') return until ? wordsFor(block).outlived(time(until)) : '';
    const freed = (block.exceptions ?? []).filter((e) => only.some((x) => x.vm === e.target.vm && x.prefix === e.target.prefix));
    const sentences = [texts.excepted(freed.map((e) => visible(nameOf(e), 60)).join(', '))];
    if (until) sentences.push(texts.exceptedUntil(time(until)));
    if (block.target.list) sentences.push(texts.keptByFeed);
    return sentences.join(' ');
  });

  function extent({ count_vms: vms, addresses, names = [], services }: Impact): string {
    const parts = (services ?? []).map((service) => visible(service.name, 30));
    const shown = names.slice(0, maxNames).map((name) => visible(name, 30));
    if (vms > maxNames) shown.push('…');
    if (vms) parts.unshift(`${num(vms, language.lang)} ${t().impact.vms(vms)} (${shown.join(', ')})`);
    if (addresses && !block.target.account) parts.unshift(`${num(addresses, language.lang)} ${t().impact.addresses(addresses)}`);
    return parts.join(', ');
  }
  const affected = $derived(impact ? extent(impact) : '');
  const online = $derived(['online', 'planned'].includes(block.restriction?.verdict ?? ''));
</script>

{#if summary}<p data-unblock={block.unblock?.action}><bdi>{summary}</bdi></p>{/if}
<Advice {block} />
{#if affected}<p data-affected>{texts.covers} <strong><bdi>{affected}</bdi></strong></p>{/if}
{#if block.still_blocked?.length}
  <StillBlocked vms={block.still_blocked} lifted={block} {onclose} />
{:else if block.restriction && block.restriction.level !== 'none' && !block.restriction.only_protects}
  <p class="notice warn" data-stays><Icon name="part" /><span>{t().restriction.stays} <Restriction of={block.restriction} /></span></p>
{:else if online && !block.protects && (block.target.vm || block.target.account)}
  <p class="notice" data-freed><Icon name="unlock" /><span>{t().blocks.freed}</span></p>
{/if}
