<script lang="ts">
  // Adds the first of the hoster's own networks.
  import NetworkDialog from '../networks/NetworkDialog.svelte';
  let { onclose }: { onclose: () => void } = $props();
</script>

<NetworkDialog network={{ prefix: '', type: 'ours' }} listed={[]} {onclose} />
