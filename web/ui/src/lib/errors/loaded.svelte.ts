/** The code that words refusals and watches downloads. It is loaded in the background, so that the first page does not wait for it. */
class ErrorWording {
  module = $state.raw<typeof import('./index')>();

  async load(): Promise<void> {
    this.module = await import('./index');
  }
}

export const errorWording = new ErrorWording();
