<script lang="ts">
  // The search field and the filters of a list. On a phone the filters fold away behind a button, which says how many of them are set.
  import type { Snippet } from 'svelte';
  import { t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import Icon from '../common/Icon.svelte';
  interface Props {
    /** The names that the filters have in the URL. */
    names: string[];
    /** The search field, in its label. It is always shown. */
    field: Snippet;
    children: Snippet;
  }
  let { names, field, children }: Props = $props();
  let open = $state(false);
  const count = $derived(names.filter((name) => router.query.get(name)).length);
  const id = $props.id();
</script>

<div class="row filters" role="search">
  {@render field()}
  <button type="button" class="btn toggle" aria-expanded={open} aria-controls={id} onclick={() => (open = !open)}>
    {t().common.filters}
    {#if count}<span class="badge accent num">{count}</span>{/if}
    <Icon name={open ? 'up' : 'down'} />
  </button>
  <div class="choices" class:open {id}>{@render children()}</div>
</div>

<style>
  .toggle {
    display: none;
  }
  .choices {
    display: contents;
  }
  .filters > :global(label) {
    flex: 2 1 200px;
  }
  .choices :global(select) {
    width: auto;
    max-width: 190px;
  }
  @media (max-width: 640px) {
    .filters > :global(label) {
      flex-basis: 0;
      min-width: 0;
    }
    .toggle {
      display: inline-flex;
      min-height: 40px;
    }
    .choices {
      display: none;
    }
    .choices.open {
      display: grid;
      grid-template-columns: repeat(2, minmax(0, 1fr));
      align-items: center;
      gap: 8px;
      width: 100%;
    }
    .choices :global(select) {
      width: 100%;
      max-width: none;
    }
    .choices > :global(.seg) {
      grid-column: 1 / -1;
    }
  }
</style>
