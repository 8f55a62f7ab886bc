<script lang="ts">
  // The cell that says whose line it is.
  import AccountName from '../../components/accounts/AccountName.svelte';
  import Name from '../../components/common/Name.svelte';
  import { own, t } from '../../lib/i18n.svelte';
  import { href } from '../../lib/router.svelte';
  import { en } from './en';
  let { of }: { of: { account?: string; vm?: string; name?: string } } = $props();
</script>

<td data-label={own(en).customer}>
  <span>
    {#if of.account}<a href={href('accounts', of.account)}><AccountName id={of.account} /></a>{:else if !of.vm}<span class="muted">{t().past.nobody}</span>{/if}
    {#if of.vm}{of.account ? '· ' : ''}<a href={href('vms', of.vm)}><Name text={of.name || of.vm} /></a>{/if}
  </span>
</td>
