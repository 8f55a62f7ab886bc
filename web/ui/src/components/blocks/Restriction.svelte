<script lang="ts">
  // A badge that says how much of a VM or an account is blocked. With brief, it does not list what is closed.
  import { t } from '../../lib/i18n.svelte';
  import { stopped } from '../../lib/restriction';
  import { whyOf } from '../../lib/said';
  import { visible } from '../../lib/text';
  import type { Restriction } from '../../lib/types';
  import Icon from '../common/Icon.svelte';
  let { of, brief = false }: { of: Restriction; brief?: boolean } = $props();
  const texts = $derived(t().restriction);
  const level = $derived(of.only_protects ? t().protection.active : texts[of.level]);
  const what = $derived.by(() => {
    if (of.kept_out_by?.length && !of.by?.length) return t().protection.keptOut;
    if (of.level !== 'partial' || brief || !of.effects.length) return level;
    return (of.only_protects ? `${level}: ` : '') + visible(stopped(of).join(', '), 120);
  });
  const icon = $derived(of.only_protects ? 'shield' : of.level === 'full' ? 'ban' : 'part');
</script>

{#if of.not_lifted}<span class="badge warn" data-not-lifted title={visible(whyOf({ why: of.not_lifted, why_code: of.why_code }), 300)}><Icon name="warn" />{texts.notLifted}</span>
{:else if of.level === 'none' && of.verdict === 'uncertain'}<span class="badge warn" data-uncertain title={texts.away(visible(of.node ?? '', 60))}><Icon name="warn" />{texts.uncertain}</span>
{:else if of.verdict === 'not_enforced'}<span class="badge open" data-restriction="not_enforced" title={visible(of.not_in_force ?? '', 300)}><Icon name="warn" />{of.only_protects ? texts.notYet : texts.wouldBe(level)}</span>
{:else if of.verdict === 'planned'}<span class="badge pending" data-restriction="planned"><Icon name="clock" />{of.planned?.every((b) => b.protects) ? t().protection.planned : texts.planned}</span>
{:else if of.level === 'none'}<span class="none muted" data-restriction="none">{#if !brief}{texts.none}{/if}</span>
{:else}
  <!-- This badge comes first, because a narrow table hides the second one, and the VM would look as if it were cut off. -->
  {#if of.not_in_force}<span class="badge open" title={visible(whyOf({ why: of.not_in_force, why_code: of.why_code }), 300)}><Icon name="warn" />{texts.notYet}</span>{/if}
  {#if !of.not_in_force || (!brief && of.level === 'partial')}<span class="badge {of.only_protects ? 'protects' : 'blocked'}" data-restriction={of.level} title={what}><Icon name={icon} /><bdi>{what}</bdi></span>{/if}
{/if}

<style>
  .none { font-size: .86rem; font-weight: 400; }
  .badge { max-width: 100%; vertical-align: middle; }
  bdi { overflow: hidden; text-overflow: ellipsis; }
  .open { background: none; color: var(--bad); box-shadow: inset 0 0 0 1px var(--bad); }
</style>
