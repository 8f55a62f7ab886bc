<script lang="ts">
  // An account's id with the customer's name.
  import { accountTitle } from '../../lib/accountNames.svelte';
  import Name from '../common/Name.svelte';
  let { id, label }: { id: string; label?: string | undefined } = $props();
</script>

<Name text={accountTitle(id, label)} max={80} />
