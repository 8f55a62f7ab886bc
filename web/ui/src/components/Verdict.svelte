<script lang="ts">
  // The answer to "is it online, and why not?" for a VM or an account, with a button for each block.
  import { language, t } from '../lib/i18n.svelte';
  import { effectOf } from '../lib/restriction';
  import { href } from '../lib/router.svelte';
  import { fleet } from '../lib/state.svelte';
  import { oneLine, visible } from '../lib/text';
  import { toTheMinute } from '../lib/time';
  import type { Block, Restriction, Target } from '../lib/types';
  import Icon from './Icon.svelte';
  import Lift from './Lift.svelte';
  import Name from './Name.svelte';
  import TargetName from './TargetName.svelte';
  let { subject, of, blocks, otherReasons = false }: {
    subject: Target;
    of: Restriction;
    /** The blocks that apply to it, and those that are planned. */
    blocks: Block[];
    /** It has blocks that the user may not read. */
    otherReasons?: boolean | undefined;
  } = $props();
  const maxLines = 6;
  const texts = $derived(t().verdict);
  const rank = (b: Block) => (b.state === 'pending' ? 2 : effectOf(b) === t().restriction.full ? 0 : 1);
  const lines = $derived(blocks.toSorted((a, b) => rank(a) - rank(b)).slice(0, maxLines));
  const isSubject = (b: Block) => (subject.vm ? b.target.vm === subject.vm : b.target.account === subject.account);
  const doubt = $derived(!!of.not_in_force || !!of.not_lifted || of.verdict === 'uncertain' || of.verdict === 'not_enforced');
  const look = $derived(doubt || of.level === 'partial' ? 'warn' : of.level === 'full' ? 'bad' : of.verdict === 'stopped' ? '' : 'ok');
  // The sentence of a VM's block is the answer already.
  const headline = $derived(subject.vm && !doubt && lines[0]?.state === 'active' ? '' : texts.headlines[doubt && of.verdict !== 'not_enforced' ? 'uncertain' : of.verdict]);

  function sentence(b: Block): string {
    const at = (time: string | undefined) => toTheMinute(time ?? b.created_at, language.lang);
    const reason = t().reasons[b.reason] ?? visible(b.reason, 30);
    const effect = doubt && b.state === 'active' ? t().vms.held : effectOf(b);
    const text = b.state === 'pending' ? texts.planned(effect, at(b.starts_at), reason) : texts.since(effect, at(b.since), reason);
    const whole = b.ends_at ? texts.until(text, at(b.ends_at)) : text;
    return isSubject(b) ? whole.charAt(0).toUpperCase() + whole.slice(1) : whole;
  }
</script>

<section class="notice {look}" data-verdict={of.verdict} aria-label={texts.title}>
  <Icon name={look === 'ok' ? 'check' : look === 'bad' ? 'ban' : look ? 'warn' : 'info'} />
  <div class="grow stack">
    {#if headline}<strong class="first">{headline}</strong>{/if}
    {#each lines as b, i (b.id)}
      <div class="row">
        <p class="grow" class:first={i === 0 && !headline}>
          {#if !isSubject(b)}<TargetName target={b.target} name={b.vm_name} />:{/if}
          <a href={href('blacklist', b.id)}>{sentence(b)}</a>{#if b.note}, <Name text={oneLine(b.note)} max={120} />{/if}
        </p>
        {#if fleet.sees(fleet.liftScope(b.reason))}<Lift id={b.id} reason={b.reason} state={b.state} />{/if}
      </div>
    {/each}
    {#if blocks.length > maxLines}<p>{t().impact.more(String(blocks.length - maxLines))}</p>{/if}
    {#if otherReasons}<p>{t().vms.otherReasons}</p>{/if}
  </div>
</section>

<style>
  .stack { gap: 8px; }
  .first { font-size: 1.08rem; font-weight: 600; }
  .row .grow { flex-basis: 220px; }
  p > :global(a) { color: inherit; text-decoration: underline; text-decoration-color: var(--line-strong); text-underline-offset: 3px; }
</style>
