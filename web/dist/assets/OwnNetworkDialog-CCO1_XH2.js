import"./index-C3NIrOkS.js";import{N as t}from"./NetworkDialog-BPf4lcpX.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
