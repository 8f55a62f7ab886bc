// The texts of the dialog of thresholds. They are loaded with it.
import { language } from '../lib/i18n.svelte';

const en = {
  about: 'From these values on, traffic is an incident. A custom value also replaces the one for sudden changes.',
  inherits: 'The others come from the account, the network or the fleet.',
  defaults: 'The others are the defaults.',
  own: 'custom',
  ownCount: (n: number) => `${n} custom`,
  sudden: (value: string) => `from ${value} if sudden`,
  zero: '0 turns it off',
  off: 'Turned off',
  willInherit: 'The custom value is removed when you save.',
  change: 'Change',
  reset: 'Reset',
};

const ru: typeof en = {
  about: 'С этих значений трафик считается инцидентом. Свой порог заменяет и значение для резкого роста.',
  inherits: 'Остальные унаследованы от клиента, сети или кластера.',
  defaults: 'Остальные заданы по умолчанию.',
  own: 'свой',
  ownCount: (n) => `своих: ${n}`,
  sudden: (value) => `от ${value} при резком росте`,
  zero: '0 отключает',
  off: 'Отключено',
  willInherit: 'Свой порог будет удалён при сохранении.',
  change: 'Изменить',
  reset: 'Сбросить',
};

export const thresholdTexts = () => (language.lang === 'ru' ? ru : en);
