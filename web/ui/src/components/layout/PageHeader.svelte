<script lang="ts">
  // The top of a page about one object: a link to its list, its name and state, its actions, and its key facts.
  import type { Snippet } from 'svelte';
  import { title, type Nav } from '../../lib/pages';
  interface Props {
    /** The page that lists such objects. */
    list: Nav;
    /** The name, followed by badges for the state. */
    name: Snippet;
    /** Buttons, the main one first. */
    actions: Snippet;
    /** A div with a dt and a dd for each fact. */
    facts: Snippet;
    /** An element with the class "summary" is shown below the name, and all others below the facts. */
    children?: Snippet;
  }
  let { list, name, actions, facts, children }: Props = $props();
</script>

<div class="head" data-page-header>
  <div class="name">
    <a class="small muted" href="/{list}">{title(list)}</a>
    <h1>{@render name()}</h1>
  </div>
  <div class="actions row">{@render actions()}</div>
  <dl data-key-facts>{@render facts()}</dl>
  {@render children?.()}
</div>

<style>
  .head {
    display: flex;
    flex-wrap: wrap;
    align-items: flex-end;
    gap: 12px 16px;
    margin-bottom: 4px;
  }
  .head > :global(*) {
    flex: 0 0 100%;
    min-width: 0;
  }
  .head > .name {
    flex: 1 1 320px;
    order: -3;
  }
  .head > .actions {
    flex: 0 1 auto;
    order: -2;
  }
  .head > :global(.summary) {
    order: -1;
  }
  h1 {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 4px 10px;
    font-size: 1.85rem;
  }
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 10px 40px;
    padding: 12px 0 4px;
    border-top: 1px solid var(--line);
  }
  dl :global(div) {
    max-width: 100%;
  }
  dl :global(dt) {
    color: var(--muted);
    font-size: 0.86rem;
  }
  dl :global(dd) {
    font-size: 1.07rem;
    font-weight: 500;
  }
  dl :global(.mono) {
    font-weight: 400;
  }
  @media (max-width: 640px) {
    .head {
      gap: 10px;
    }
    h1 {
      font-size: 1.5rem;
    }
    .head > .actions {
      flex-basis: 100%;
      gap: 6px;
      order: -1;
    }
    .head > :global(.summary) {
      order: -2;
    }
    .actions:not(:has(:global(.btn))),
    .actions :global(.btn:not(.main) .icon) {
      display: none;
    }
    .actions > :global(.btn) {
      flex: auto;
      padding-inline: 8px;
    }
    /* What needs an answer must be on the first screen, so the facts follow it. */
    dl {
      order: 1;
      gap: 8px 24px;
    }
    dl :global(dd) {
      font-size: 1rem;
    }
  }
</style>
