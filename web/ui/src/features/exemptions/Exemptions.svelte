<script lang="ts">
  // All exemptions of the fleet.
  import Empty from '../../components/tables/Empty.svelte';
  import SearchField from '../../components/tables/SearchField.svelte';
  import { t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import AddExemption from './AddExemption.svelte';
  import ExemptionList from './ExemptionList.svelte';
  import { exemptionTexts } from './texts';
  const texts = $derived(exemptionTexts());
  const search = $derived(router.query.get('search')?.trim() ?? '');
</script>

<div class="page">
  <div class="title">
    <h1>{texts.title}</h1>
    <AddExemption look="main" />
  </div>
  <div class="row" role="search"><SearchField label={texts.filter} /></div>
  <ExemptionList of={{ search }} title="">
    {#snippet empty()}
      <section class="panel"><Empty icon="shield" title={search ? t().search.none : texts.empty}>{texts.emptyMore}</Empty></section>
    {/snippet}
  </ExemptionList>
</div>
