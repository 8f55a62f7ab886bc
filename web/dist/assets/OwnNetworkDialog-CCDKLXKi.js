import"./index-BzW5n0rW.js";import{N as t}from"./NetworkDialog-atT5b_6O.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
