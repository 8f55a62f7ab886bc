<script lang="ts">
  import Empty from '../components/tables/Empty.svelte';
  import { t } from '../lib/i18n.svelte';
</script>

<Empty icon="route" title={t().missing.title}><a href="/">{t().missing.go}</a></Empty>
