<script lang="ts">
  // The choice of what happens when an image changes files that the app's volume hides.
  import type { AppRequest } from '../../lib/types';
  import { volumeTexts } from './volumeTexts';
  let { choice = $bindable() }: { choice: AppRequest['image_files'] } = $props();
  const words = $derived(volumeTexts());
</script>

<div class="stack" role="radiogroup" aria-label={words.imageFiles} data-image-files>
  <p>{words.imageFilesAsk}</p>
  <label class="check"><input type="radio" name="image-files" value="copy" bind:group={choice} />{words.choices.copy}</label>
  <label class="check"><input type="radio" name="image-files" value="keep" bind:group={choice} />{words.choices.keep}</label>
</div>
