<script lang="ts">
  // Blocks that policies propose, with a button that puts them in force. Without proposals, nothing is shown.
  import { get, newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { nameOf, stepText, type Answer } from '../../lib/policies';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import { ui } from '../../lib/ui.svelte';
  import Ask from '../Ask.svelte';
  import Do from '../Do.svelte';
  import Icon from '../Icon.svelte';
  import Name from '../Name.svelte';
  let { incident = '' }: { /** Shows only proposals for this incident. */ incident?: string } = $props();
  const live = new Live((signal) => get<{ items: Answer[] }>('/v1/answers', { state: 'proposed' }, { signal }), { since: () => fleet.rev.objects });
  const items = $derived((live.value?.items ?? []).filter((a) => !incident || a.incident === incident));
  const maxRows = 5;
  let busy = $state('');
  let asked = $state.raw<Answer | null>(null); // the list may change while the dialog is open
  async function accept(a: Answer, key: string) {
    await send('POST', path('answers', a.incident, 'accept'), undefined, { key });
    ui.say(t().policies.accepted(visible(nameOf(a), 40)));
    live.soon();
  }
  async function decline(a: Answer) {
    busy = a.incident;
    try {
      await send('POST', path('answers', a.incident, 'decline'), undefined, { key: newKey() });
      ui.say(t().policies.declined);
      live.soon();
    } catch (e) {
      ui.fail(e);
    }
    busy = '';
  }
</script>

{#if items.length}
  <section class="stack" aria-label={t().policies.proposals} data-proposals={items.length}>
    {#each items.slice(0, maxRows) as a (a.incident)}
      <div class="notice warn">
        <Icon name="siren" />
        <div class="grow stack">
          <div><a href={href('incidents', a.incident)}><strong>{kindName(a.kind)}: <Name text={nameOf(a)} max={40} /></strong></a> {t().policies.proposes(visible(a.policy, 40))}
            <ul>{#each a.steps as s, i (i)}<li>{stepText(s)}</li>{/each}</ul>
            {#if a.why}<p class="small"><Name text={a.why} max={200} /></p>{/if}
          </div>
          <div class="row">
            <Do look="danger" label={`${t().policies.accept}: ${visible(nameOf(a), 40)}`} onclick={() => (asked = a)}><Icon name="ban" />{t().policies.accept}</Do>
            <Do busy={busy === a.incident} label={`${t().policies.decline}: ${visible(nameOf(a), 40)}`} onclick={() => void decline(a)}>{t().policies.decline}</Do>
          </div>
        </div>
      </div>
    {/each}
    {#if items.length > maxRows}<a href="/policies">{t().policies.more(items.length - maxRows)}</a>{/if}
  </section>
{/if}
{#if asked}
  {@const a = asked}
  <Ask title={t().policies.acceptTitle(visible(nameOf(a), 40))} word={t().policies.accept} danger scope="operator" run={(key) => accept(a, key)} onclose={() => (asked = null)}>
    <ul>{#each a.steps as s, i (i)}<li>{stepText(s)}</li>{/each}</ul>
  </Ask>
{/if}

<style>
  .stack { gap: 8px; }
</style>
