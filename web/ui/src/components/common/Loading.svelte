<script lang="ts">
  // Shown while something loads. After some seconds, it says that this takes longer than usual.
  import { t } from '../../lib/i18n.svelte';
  let slow = $state(false);
  $effect(() => {
    const timer = setTimeout(() => (slow = true), 4000);
    return () => clearTimeout(timer);
  });
</script>

<p class="muted wait" role="status">{slow ? t().common.slow : t().common.loading}</p>

<style>
  .wait { padding: 18px 14px; }
</style>
