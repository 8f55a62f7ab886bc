import"./index-BFnMf9II.js";import{N as t}from"./NetworkDialog-uNZ_BseM.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
