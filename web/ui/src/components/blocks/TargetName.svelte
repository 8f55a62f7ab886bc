<script lang="ts">
  // The target of a block, as a link if it has a page.
  import AccountName from '../accounts/AccountName.svelte';
  import { hitIcons } from '../../lib/find';
  import { t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { isIncoming } from '../../lib/target';
  import { labelled, short, targetOf } from '../../lib/text';
  import type { Target } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  import Name from '../common/Name.svelte';
  /** gone: the VM no longer exists. */
  let { target, name = '', label = '', gone = false }: {
    target: Target; name?: string | undefined; label?: string | undefined; gone?: boolean | undefined;
  } = $props();
  const subject = $derived(targetOf(target));
</script>

<span class="target">
  <Icon name={hitIcons[subject.kind]} label={t().targets[subject.kind]} />
  {#if isIncoming(target)}<span class="muted">{t().filters.trafficTo}</span>{/if}
  {#if target.all_vms}{t().allVMs.name}
  {:else if subject.kind === 'vm'}<a href={href('vms', subject.id)}><Name text={labelled(name || subject.id, label)} /></a>
  {:else if subject.kind === 'account'}<a href={href('accounts', subject.id)}><AccountName id={subject.id} {label} /></a>
  {:else if subject.kind === 'list'}<a href={href('lists', subject.id)}><Name text={subject.id} /></a>
  {:else}<Name text={short(subject.id)} mono />{/if}{#if gone}{' '}<span class="badge gone" data-gone><Icon name="x" />{t().blocks.gone}</span>{/if}
</span>

<style>
  .gone { border: 1px dashed var(--line-strong); background: none; }
  .target > :global(.icon) { color: var(--muted); margin-right: 4px; }
</style>
