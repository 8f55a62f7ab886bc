<script lang="ts">
  // Names the debtors that the hourly limit has stopped, and admits exactly these.
  import Ask from '../../components/forms/Ask.svelte';
  import Loading from '../../components/common/Loading.svelte';
  import Name from '../../components/common/Name.svelte';
  import Problem from '../../components/common/Problem.svelte';
  import { ApiError, get, send } from '../../lib/api';
  import type { StoppedDebtors } from '../../lib/types';
  import { visible } from '../../lib/text';
  import { who } from '../../lib/who';
  import { billingTexts } from './texts';
  let { actor, onchange, onclose }: { actor: string; onchange: () => void; onclose: () => void } = $props();
  const texts = $derived(billingTexts());
  // The list is not live: it must not change between the admin's look and the click.
  let debtors = $state.raw<StoppedDebtors | null>(null);
  let error = $state.raw<unknown>(null);
  async function load() {
    error = null;
    try {
      debtors = await get<StoppedDebtors>('/v1/billing/debtors', { actor });
    } catch (e) {
      error = e;
    }
  }
  void load();
  let changed = $state(false);
  async function run(key: string) {
    try {
      await send('POST', '/v1/billing/admissions', { actor, digest: debtors!.digest }, { key });
    } catch (e) {
      if (e instanceof ApiError && e.code === 'conflict') {
        debtors = null;
        changed = true;
        await load();
      }
      throw e;
    }
    onchange();
  }
</script>

<Ask
  title="{texts.admit.button}: {visible(who(actor), 40)}"
  word={texts.admit.button}
  danger
  why={debtors?.items.length ? '' : texts.admit.nobody}
  {run}
  {onclose}
>
  {#if changed}<p class="notice warn" data-changed>{texts.admit.changed}</p>{/if}
  {#if error}<Problem {error} again={load} />
  {:else if !debtors}<Loading />
  {:else if !debtors.items.length}<p>{texts.admit.nobody}</p>
  {:else}
    <p>{texts.wouldBlock(debtors.accounts)} {debtors.at_once ? texts.admit.now : texts.admit.later}</p>
    <div class="panel scroll" data-debtors>
      <table class="cards">
        <thead><tr><th>{texts.admit.account}</th><th>{texts.admit.target}</th><th>{texts.service}</th></tr></thead>
        <tbody>
          {#each debtors.items as { account, target, vm_name, service } (JSON.stringify(target))}
            {@const vm = vm_name && vm_name !== target.vm ? `${target.vm} (${vm_name})` : target.vm}
            <tr>
              <td data-label={texts.admit.account}><Name text={account ?? '—'} max={40} /></td>
              <td data-label={texts.admit.target}><Name text={vm ?? target.prefix ?? texts.admit.allVMs} max={80} /></td>
              <td data-label={texts.service}><Name text={service ?? '—'} max={24} /></td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
    <p>{texts.admit.about}</p>
  {/if}
</Ask>
